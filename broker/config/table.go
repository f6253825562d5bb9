package config

import (
	"math"
	"regexp"
	"sort"
)

const (
	unlimited = math.MaxInt64
	maxInt    = math.MaxInt32
	// MostPartitions is how many partitions a topic can have. Why: its creation is one batch of the metadata log, and a
	// batch is one log entry of bounded size.
	MostPartitions = 10_000
)

// table is every setting; the order here is by subject, Table's is by name.
// Source of names and meanings: Apache Kafka's broker and topic configuration; of limits and
// defaults where they differ: the product specification.
var table = sorted(identity, network, security, logs, logTopics, tiered, former, groups, transactions, groupOwn, clientMetrics, capacity, agentRows)

var identity = []Setting{
	{Name: "node.id", Scope: Node, Kind: Int, Default: "0", Min: 0, Max: maxInt, Help: "This broker's ID; fixed when the data directory is first used."},
	{Name: "broker.rack", Scope: Node, Kind: String, Help: "Rack or availability zone of this broker, for replica placement."},
	{Name: "broker.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "9000", Min: 200, Max: maxInt, Uniform: true, Help: "A broker that the controller has not heard for this long is taken out of service; others lead its partitions."},
	{Name: "broker.heartbeat.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "2000", Min: 20, Max: maxInt, Help: "How often a broker tells the controller that it lives."},
	{Name: "controlled.shutdown.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "30000", Min: 0, Max: maxInt, Help: "How long a broker that is asked to stop waits until others lead its partitions; 0 = it does not wait."},
	{Name: "version", Scope: Node, Kind: String, Default: Newest, Values: []string{Newest, "1.1.0", "2.3.0", "2.7"}, Uniform: true, Help: "Kafka version of the instance: caps the API versions that clients are offered, and gives the defaults of that release; cannot be changed once the data directory is formatted."},
	{Name: "instance.flavor", Scope: Node | Agent, Kind: String, Default: "custom", Values: flavorNames(), Help: "Size class of the brokers; sets the partition and connection limits. custom takes them from the settings."},
	{Name: "instance.partition.limit", Scope: Node | Agent, Kind: Long, Default: "0", Min: 0, Max: unlimited, Uniform: true, Help: "Most partitions in the instance, replicas not counted; 0 = the flavor's limit per broker times brokers, unlimited for custom."},
	{Name: "instance.tags", Scope: Node, Kind: List, Dynamic: true, form: checkTags, Help: "Tags of the instance, KEY=VALUE separated by commas, at most 20; the console and the management API change them."},
	{Name: "log.dirs", Scope: Node, Kind: List, Path: true, Default: "./belfry-data", Help: "Directories that hold the message data, separated by commas; the first one also holds the metadata log."},
	{Name: "num.partitions", Scope: Node, Kind: Int, Default: "3", Min: 1, Max: MostPartitions, Plan: &Span{1, 100}, Dynamic: true, Uniform: true, Help: "Partitions of a topic that is created without a number."},
	{Name: "default.replication.factor", Scope: Node, Kind: Int, Default: "3", Min: 1, Max: math.MaxInt16, Plan: &Span{1, 3}, Dynamic: true, Uniform: true, Help: "Replicas of a topic that is created without a number; fewer if there are fewer brokers."},
	{Name: "auto.create.topics.enable", Scope: Node, Kind: Bool, Default: "false", Dynamic: true, Uniform: true, Help: "Whether an unknown topic that is produced to or consumed from is created."},
	{Name: "delete.topic.enable", Scope: Node, Kind: Bool, Default: "true", Uniform: true, Help: "Whether topics can be deleted."},
}

var network = []Setting{
	{Name: "controller.quorum.voters", Scope: Node, Kind: List, Help: "The first controllers of a new cluster, the same on all of them: ID@HOST:PORT of 1, 3 or 5 nodes. All of them must be up to form it. Not looked at once a node belongs to a cluster; empty = this node is alone, or joins one."},
	{Name: "controller.listener", Scope: Node, Kind: String, form: checkAddress, Help: "HOST:PORT where this node listens to the other nodes of its cluster; empty = its own entry of controller.quorum.voters. A node alone has none unless this is set."},
	{Name: "controller.quorum.fetch.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "1000", Min: 50, Max: maxInt, Uniform: true, Help: "How long a node hears nothing of the leader of the metadata log before another one is elected."},
	{Name: "join", Scope: Node, Kind: Password, Sensitive: true, Help: "Token of belfry cluster join-token, with which this node joins a cluster that is there. Once it belongs to one, a token of another is refused; left here, it keeps a node that lost its disk from beginning a cluster of its own."},
	{Name: "cluster.join.tokens", Scope: Node, Kind: List, Dynamic: true, form: checkJoinTokens, Help: "What tells good join tokens: HASH:EXPIRY, several separated by commas, as belfry cluster join-token adds them; a token that does not stand here lets no node in. HASH:EXPIRY:KEY says that a new node has got its certificate with the token."},
	{Name: "listeners", Scope: Node, Kind: List, Default: "PLAINTEXT://127.0.0.1:9092", Dynamic: true, OneNode: true, Help: "Where Kafka clients connect: NAME://HOST:PORT, separated by commas. NAME is PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL, PUBLIC, or another one with its protocol in listener.security.protocol.map. Beyond loopback only if an address here says so."},
	{Name: "advertised.listeners", Scope: Node, Kind: List, Dynamic: true, OneNode: true, Help: "Addresses told to clients, in the form of listeners; empty = those of listeners."},
	{Name: "inter.broker.listener.name", Scope: Node, Kind: String, Help: "Which of listeners the other brokers connect to; empty = the only one, or the first that is not PUBLIC, with security=on the first of these with TLS."},
	{Name: "max.connections", Scope: Node, PerListener: true, Kind: Int, Default: "2147483647", Min: 1, Max: maxInt, Dynamic: true, Help: "Most connections of clients at a time; the flavor's limit applies if it is smaller."},
	{Name: "max.connections.per.ip", Scope: Node, Kind: Int, Default: "1000", Min: 1, Max: maxInt, Plan: &Span{100, 20_000}, Dynamic: true, Help: "Most connections from one address at a time; one more is closed at once."},
	{Name: "connections.max.idle.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "600000", Min: -1, Max: unlimited, Plan: &Span{5_000, 600_000}, Dynamic: true, noZero: true, Help: "A connection without traffic for this long is closed; -1 = never. A lower value holds for an open connection from its next request."},
	{Name: "socket.request.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "104857600", Min: 1 << 20, Max: maxInt, Help: "Largest request; a larger one closes the connection. Those without records have a limit of their own, socket.request.plain.max.bytes."},
	{Name: "socket.request.plain.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "16777216", Min: 1 << 20, Max: maxInt, Help: "Largest request without records, such as the assignments of a large group; a larger one closes the connection."},
	{Name: "queued.max.request.bytes", Scope: Node, Kind: Long, Unit: "bytes", Default: "268435456", Min: 16 << 20, Max: unlimited, Help: "Memory for requests being read and served; when it is used up, connections are read later."},
	{Name: "fetch.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "57671680", Min: 1024, Max: maxInt, Help: "Most bytes of records in one fetch response, except that one batch is always returned."},
	{Name: "max.incremental.fetch.session.cache.slots", Scope: Node, Kind: Int, Default: "1000", Min: 0, Max: 1_000_000, Help: "Most incremental fetch sessions kept."},
}

// tagForm is a tag. Source: product specification, "Instance life".
var tagForm = regexp.MustCompile(`^[^=*<>\\,|/\s]([^=*<>\\,|/]{0,34}[^=*<>\\,|/\s])?=[^=*<>\\,|/\s]([^=*<>\\,|/]{0,41}[^=*<>\\,|/\s])?$`)

func checkTags(text string) (want string) {
	all := split(text)
	for _, part := range all {
		if !tagForm.MatchString(part) {
			return "KEY=VALUE, several separated by commas; a key has at most 36 characters and a value 43, and none of = * < > \\ , | /"
		}
	}
	if len(all) > 20 {
		return "at most 20 tags"
	}
	return ""
}

// joinToken is one entry of cluster.join.tokens: SHA-256 in hex, seconds since 1970; and, once it is used, SHA-256 of the new node's key.
var joinToken = regexp.MustCompile(`^[0-9a-f]{64}:[0-9]{1,18}(:[0-9a-f]{64})?$`)

func checkJoinTokens(text string) (want string) {
	for _, part := range split(text) {
		if !joinToken.MatchString(part) {
			return "HASH:EXPIRY, several separated by commas, as belfry cluster join-token makes them"
		}
	}
	return ""
}

var logs = []Setting{
	{Name: "log.retention.hours", Scope: Node, Kind: Int, Unit: "hours", Default: "72", Min: -1, Max: maxInt, Plan: &Span{1, 168}, Dynamic: true, Uniform: true, noZero: true, Help: "How long messages are kept, unless the topic says otherwise; -1 = for ever."},
	{Name: "log.retention.minutes", Scope: Node, Kind: Int, Unit: "minutes", Min: -1, Max: maxInt, Dynamic: true, Uniform: true, noZero: true, Help: "The same in minutes; goes before log.retention.hours."},
	{Name: "log.retention.ms", Scope: Node, Kind: Long, Unit: "ms", Min: -1, Max: unlimited, Dynamic: true, Uniform: true, Help: "The same in milliseconds; goes before both; -1 = for ever, 0 = until the segment is closed."},
	{Name: "log.retention.bytes", Scope: Node, Kind: Long, Unit: "bytes", Default: "-1", Min: math.MinInt64, Max: unlimited, Dynamic: true, Uniform: true, Help: "Bytes kept in a partition; -1 = no limit."},
	{Name: "log.retention.check.interval.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "300000", Min: 100, Max: unlimited, Help: "How often retention is looked at."},
	{Name: "log.segment.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "1073741824", Min: 1 << 10, Max: maxInt, Dynamic: true, Help: "A segment file is closed at this size."},
	{Name: "log.roll.hours", Scope: Node, Kind: Int, Unit: "hours", Default: "168", Min: 1, Max: maxInt, Help: "A segment file is closed at this age."},
	{Name: "log.roll.ms", Scope: Node, Kind: Long, Unit: "ms", Min: 1, Max: unlimited, Dynamic: true, Help: "The same in milliseconds; goes before log.roll.hours."},
	{Name: "log.roll.jitter.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "0", Min: 0, Max: unlimited, Dynamic: true, Help: "At most this much is taken off the age at random, so that not all segments close at once."},
	{Name: "log.index.size.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "10485760", Min: 4, Max: maxInt, Dynamic: true, Help: "Largest offset index of a segment; a full one closes the segment."},
	{Name: "log.index.interval.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "4096", Min: 0, Max: maxInt, Dynamic: true, Help: "Bytes of messages between two entries of an index."},
	{Name: "log.flush.interval.messages", Scope: Node, Kind: Long, Min: 1, Max: unlimited, Dynamic: true, Uniform: true, Help: "Messages after which a partition is flushed to disk; 1 = before every answer. Not set: 1 for topics with fewer than 3 replicas or min.insync.replicas below 2, else left to the operating system."},
	{Name: "log.flush.interval.ms", Scope: Node, Kind: Long, Unit: "ms", Min: 0, Max: unlimited, Dynamic: true, Help: "Longest time that a message stays unflushed; not set = no limit."},
	{Name: "log.flush.offset.checkpoint.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "60000", Min: 100, Max: maxInt, Help: "How often recovery points and log starts are written down."},
	{Name: "log.preallocate", Scope: Node, Kind: Bool, Default: "false", Dynamic: true, Help: "Whether a segment file's space is taken from the file system when it is created."},
	{Name: "log.segment.delete.delay.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "60000", Min: 0, Max: unlimited, Dynamic: true, Help: "How long a deleted segment file stays on disk under another name."},
	{Name: "log.cleanup.policy", Scope: Node, Kind: List, Default: "delete", Values: []string{"delete", "compact"}, empty: true, Dynamic: true, Uniform: true, Help: "What is done with old segments: delete, compact or both; empty = they are kept for ever."},
	{Name: "log.cleaner.min.cleanable.ratio", Scope: Node, Kind: Double, Default: "0.5", Min: 0, Max: 1, Dynamic: true, Help: "Share of uncompacted bytes at which a log is compacted."},
	{Name: "log.cleaner.delete.retention.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "86400000", Min: 0, Max: unlimited, Dynamic: true, Help: "How long tombstones stay in a compacted log."},
	{Name: "log.cleaner.min.compaction.lag.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "0", Min: 0, Max: unlimited, Dynamic: true, Help: "Shortest time that a message stays uncompacted."},
	{Name: "log.cleaner.max.compaction.lag.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "9223372036854775807", Min: 1, Max: unlimited, Dynamic: true, Help: "Longest time that a message stays uncompacted."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Scope: Node, Kind: Long, Unit: "bytes/s", Default: "9223372036854775807", Min: 1, Max: unlimited, Dynamic: true, Help: "How fast a partition that moves to another log directory is copied."},
	{Name: "log.cleaner.backoff.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "15000", Min: 10, Max: unlimited, Help: "How long the cleaner rests when there is nothing to compact."},
	{Name: "log.cleaner.dedupe.buffer.size", Scope: Node, Kind: Long, Unit: "bytes", Default: "134217728", Min: 1 << 20, Max: unlimited, Help: "Memory that the cleaner may take for the keys of a log, 24 bytes each; one with more keys is cleaned in several passes."},
	{Name: "log.message.timestamp.type", Scope: Node, Kind: String, Default: "CreateTime", Values: []string{"CreateTime", "LogAppendTime"}, Dynamic: true, Uniform: true, Help: "Whose clock a message's time comes from."},
	{Name: "log.message.timestamp.before.max.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "9223372036854775807", Min: 0, Max: unlimited, Dynamic: true, Uniform: true, Help: "A message whose time is further in the past is refused."},
	{Name: "log.message.timestamp.after.max.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "3600000", Early: never, Min: 0, Max: unlimited, Dynamic: true, Uniform: true, Help: "A message whose time is further in the future is refused; no limit with a version before 3.6."},
	{Name: "message.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "10485760", Min: 0, Max: maxInt, Plan: largestMessage, Dynamic: true, Uniform: true, Help: "Largest record batch, as sent; one uncompressed record alone in its batch is measured by its key, value and headers."},
	{Name: "compression.type", Scope: Node, Kind: String, Default: "producer", Values: codecs, Dynamic: true, Uniform: true, Help: "Codec that messages are stored with; producer = as sent."},
	{Name: "compression.gzip.level", Scope: Node, Kind: Int, Default: "-1", form: checkGzipLevel, Dynamic: true, Uniform: true, Help: "How hard gzip tries where the broker compresses by compression.type: 1 is fastest, 9 smallest, -1 the codec's own default."},
	{Name: "compression.lz4.level", Scope: Node, Kind: Int, Default: "9", Min: 1, Max: 17, Dynamic: true, Uniform: true, Help: "The same of lz4: 9 is its fast mode, every other number searches longer the higher it is."},
	{Name: "compression.zstd.level", Scope: Node, Kind: Int, Default: "3", Min: -131_072, Max: 22, Dynamic: true, Uniform: true, Help: "The same of zstd: the higher, the smaller and slower."},
	{Name: "min.insync.replicas", Scope: Node, Kind: Int, Default: "1", Min: 1, Max: maxInt, Plan: &Span{1, 3}, Dynamic: true, Uniform: true, Help: "In-sync replicas that a produce with acks=all needs."},
	{Name: "unclean.leader.election.enable", Scope: Node, Kind: Bool, Default: "false", Dynamic: true, Uniform: true, Help: "Whether a replica that is not in sync may lead, losing messages, when no other is left."},
	{Name: "auto.leader.rebalance.enable", Scope: Node, Kind: Bool, Default: "true", Uniform: true, Help: "Whether partitions go back to their preferred leaders by themselves."},
	{Name: "leader.imbalance.check.interval.seconds", Scope: Node, Kind: Long, Unit: "seconds", Default: "300", Min: 1, Max: maxInt, Help: "How often that is looked at."},
	{Name: "leader.imbalance.per.broker.percentage", Scope: Node, Kind: Int, Unit: "%", Default: "10", Min: 0, Max: 100, Help: "Share of the partitions preferring a broker that others may lead before it takes them back."},
	{Name: "replica.lag.time.max.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "30000", Min: 100, Max: maxInt, Uniform: true, Help: "A follower that has not caught up with its leader for so long leaves the in-sync set."},
	{Name: "replica.fetch.wait.max.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "500", Min: 1, Max: maxInt, Help: "How long a leader lets a follower's fetch wait for new messages."},
	{Name: "replica.fetch.min.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "1", Min: 0, Max: maxInt, Help: "Fewest bytes for which a leader answers a follower's fetch before its time."},
	{Name: "replica.fetch.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "1048576", Min: 1, Max: maxInt, Help: "Most bytes that a follower fetches of one partition at once, except that one batch is always returned."},
	{Name: "replica.fetch.response.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "10485760", Min: 1, Max: maxInt, Help: "Most bytes that a follower fetches at once, except that one batch is always returned."},
	{Name: "replica.fetch.backoff.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "1000", Min: 1, Max: maxInt, Help: "Longest wait of a follower after its fetch of a partition has failed; it begins with 20 ms and doubles."},
	{Name: "replica.socket.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "30000", Min: 1000, Max: maxInt, Help: "How long a follower waits for an answer beyond the time that its fetch may wait."},
	{Name: "replica.selector.class", Scope: Node, Kind: String, Default: "org.apache.kafka.common.replica.LeaderSelector", Values: []string{"org.apache.kafka.common.replica.LeaderSelector", "org.apache.kafka.common.replica.RackAwareReplicaSelector"}, Uniform: true, Help: "From which replica consumers are told to read: the leader, or one in their own rack (their client.rack, the brokers' broker.rack) that is in sync."},
	{Name: "leader.replication.throttled.rate", Scope: Node, Kind: Long, Unit: "bytes/s", Default: "9223372036854775807", Min: 0, Max: unlimited, Dynamic: true, Help: "How fast this broker, as a leader, sends to followers of the partitions in leader.replication.throttled.replicas that are not in sync; all that goes to followers of these partitions counts."},
	{Name: "follower.replication.throttled.rate", Scope: Node, Kind: Long, Unit: "bytes/s", Default: "9223372036854775807", Min: 0, Max: unlimited, Dynamic: true, Help: "How fast this broker, as a follower, fetches the partitions in follower.replication.throttled.replicas while it is not in sync with their leaders."},
	{Name: "num.replica.fetchers", Scope: Node, Kind: Int, Default: "1", Min: 1, Max: 64, Help: "Requests that a follower has under way with each leader at a time."},
	{Name: "producer.id.expiration.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "86400000", Min: 1, Max: maxInt, Uniform: true, Help: "A producer's sequence state is forgotten when it was silent for this long."},
	{Name: "storage.reserve.bytes", Scope: Node, Kind: Size, Unit: "bytes", Default: "16MB", Min: 0, Max: 1 << 40, Help: "Space held back in each log directory, so that a full disk stops neither start-up nor offset commits."},
}

var codecs = []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"}

var groups = []Setting{
	{Name: "offsets.topic.num.partitions", Scope: Node, Kind: Int, Default: "50", Min: 1, Max: 1000, Uniform: true, Help: "Partitions of __consumer_offsets when it is created."},
	{Name: "offsets.topic.replication.factor", Scope: Node, Kind: Short, Default: "3", Min: 1, Max: math.MaxInt16, Plan: &Span{1, 32}, Uniform: true, Help: "Replicas of __consumer_offsets when it is created; fewer if there are fewer brokers."},
	{Name: "offsets.topic.segment.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "104857600", Min: 1 << 10, Max: maxInt, Help: "Segment size of __consumer_offsets."},
	{Name: "offsets.retention.minutes", Scope: Node, Kind: Int, Unit: "minutes", Default: "20160", Min: 1, Max: maxInt, Uniform: true, Help: "How long the offsets of a group without members are kept."},
	{Name: "offsets.retention.check.interval.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "600000", Min: 1, Max: unlimited, Help: "How often offsets are looked at for expiry."},
	{Name: "offsets.commit.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "5000", Min: 1, Max: maxInt, Help: "How long an offset commit waits to be stored before it is answered with an error."},
	{Name: "offset.metadata.max.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "4096", Min: 0, Max: 1 << 20, Uniform: true, Help: "Largest metadata text that comes with a committed offset."},
	{Name: "group.min.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "6000", Min: 1, Max: maxInt, Plan: &Span{6_000, 300_000}, Dynamic: true, Uniform: true, Help: "Shortest session time-out a member may ask for."},
	{Name: "group.max.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "1800000", Min: 1, Max: maxInt, Plan: &Span{6_000, 1_800_000}, Dynamic: true, Uniform: true, Help: "Longest session time-out a member may ask for."},
	{Name: "group.initial.rebalance.delay.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "3000", Min: 0, Max: maxInt, Uniform: true, Help: "How long a new group waits for more members before its first rebalance."},
	{Name: "group.max.size", Scope: Node, Kind: Int, Default: "2147483647", Min: 1, Max: maxInt, Uniform: true, Help: "Most members of one classic group."},
	{Name: "group.consumer.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "45000", Min: 1, Max: maxInt, Uniform: true, Help: "How long a member of the consumer protocol may be silent before it is taken out."},
	{Name: "group.consumer.min.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "45000", Min: 1, Max: maxInt, Uniform: true, Help: "Shortest session time-out that may be set for one group."},
	{Name: "group.consumer.max.session.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "60000", Min: 1, Max: maxInt, Uniform: true, Help: "Longest session time-out that may be set for one group."},
	{Name: "group.consumer.heartbeat.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "5000", Min: 1, Max: maxInt, Uniform: true, Help: "How often the members of the consumer protocol are told to send heartbeats."},
	{Name: "group.consumer.min.heartbeat.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "5000", Min: 1, Max: maxInt, Uniform: true, Help: "Shortest heartbeat interval that may be set for one group."},
	{Name: "group.consumer.max.heartbeat.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "15000", Min: 1, Max: maxInt, Uniform: true, Help: "Longest heartbeat interval that may be set for one group."},
	{Name: "group.consumer.max.size", Scope: Node, Kind: Int, Default: "2147483647", Min: 1, Max: maxInt, Uniform: true, Help: "Most members of one group of the consumer protocol."},
	{Name: "group.consumer.assignors", Scope: Node, Kind: List, Default: "uniform,range", Values: []string{"uniform", "range"}, Uniform: true, Help: "Server-side assignors that members may ask for; the first one is the default."},
	{Name: "group.consumer.migration.policy", Scope: Node, Kind: String, Default: "bidirectional", Values: []string{"bidirectional", "upgrade", "downgrade", "disabled"}, Uniform: true, Help: "Whether groups with members may go over from the classic protocol to the consumer protocol (upgrade), back (downgrade), both or neither."},
}

var transactions = []Setting{
	{Name: "transaction.state.log.num.partitions", Scope: Node, Kind: Int, Default: "50", Min: 1, Max: 1000, Uniform: true, Help: "Partitions of __transaction_state when it is created."},
	{Name: "transaction.state.log.replication.factor", Scope: Node, Kind: Short, Default: "3", Min: 1, Max: math.MaxInt16, Plan: &Span{1, 32}, Uniform: true, Help: "Replicas of __transaction_state when it is created; fewer if there are fewer brokers."},
	{Name: "transaction.state.log.min.isr", Scope: Node, Kind: Int, Default: "2", Min: 1, Max: maxInt, Plan: &Span{1, 3}, Uniform: true, Help: "min.insync.replicas of __transaction_state when it is created; fewer if it has fewer replicas."},
	{Name: "transaction.state.log.segment.bytes", Scope: Node, Kind: Int, Unit: "bytes", Default: "104857600", Min: 1 << 10, Max: maxInt, Help: "Segment size of __transaction_state."},
	{Name: "transaction.max.timeout.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "900000", Min: 1, Max: maxInt, Uniform: true, Help: "Longest time-out of its transactions that a producer may ask for."},
	{Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "10000", Min: 1, Max: maxInt, Help: "How often transactions are looked at that take longer than their time-out; these are aborted."},
	{Name: "transactional.id.expiration.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "604800000", Min: 1, Max: maxInt, Uniform: true, Help: "A transactional ID without an open transaction is forgotten when it was not used for this long."},
	{Name: "transaction.remove.expired.transaction.cleanup.interval.ms", Scope: Node, Kind: Int, Unit: "ms", Default: "3600000", Min: 1, Max: maxInt, Help: "How often transactional IDs are looked at for expiry."},
	{Name: "transaction.partition.verification.enable", Scope: Node, Kind: Bool, Default: "true", Dynamic: true, Uniform: true, Help: "Whether the coordinator is asked before a transaction's first records are taken into a partition, so that none is left open for ever."},
}

// groupOwn are the settings of one group of the consumer protocol.
// Source: KIP-848, KIP-1043.
var groupOwn = []Setting{
	{Name: "consumer.session.timeout.ms", Scope: Group, Kind: Int, Unit: "ms", Min: 1, Max: maxInt, Dynamic: true, Follows: []Link{{"group.consumer.session.timeout.ms", 1}}, Help: "How long a member of the group may be silent before it is taken out; kept between group.consumer.min.session.timeout.ms and group.consumer.max.session.timeout.ms."},
	{Name: "consumer.heartbeat.interval.ms", Scope: Group, Kind: Int, Unit: "ms", Min: 1, Max: maxInt, Dynamic: true, Follows: []Link{{"group.consumer.heartbeat.interval.ms", 1}}, Help: "How often the group's members are told to send heartbeats; kept between group.consumer.min.heartbeat.interval.ms and group.consumer.max.heartbeat.interval.ms."},
}

func sorted(parts ...[]Setting) []Setting {
	var all []Setting
	for _, p := range parts {
		all = append(all, p...)
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

// Table gives all settings sorted by name. Read only.
func Table() []Setting { return table }

// Lookup finds one row of a scope.
func Lookup(scope Scope, name string) (Setting, bool) {
	i := sort.Search(len(table), func(i int) bool { return table[i].Name >= name })
	for ; i < len(table) && table[i].Name == name; i++ {
		if table[i].Scope&scope != 0 {
			return table[i], true
		}
	}
	if scope&Node != 0 {
		return OfListener(name)
	}
	return Setting{}, false
}
