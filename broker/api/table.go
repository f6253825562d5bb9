package api

import (
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/wire"
)

// row is one served API. The smallest version is 0 everywhere: old librdkafka
// tests for single versions and silently stops compressing when one is missing.
type row struct {
	max int16
	// What the request does, and to what; where that is several kinds of things, the one that it is about. 0 and NoResource:
	// every client may send it.
	operation auth.Operation
	resource  auth.ResourceType
	handle    func(Call)
}

type table map[int16]row

// served is the one list of APIs. What is not in it is not advertised.
func served(h *handlers) table {
	return table{
		kmsg.Produce.Int16():                      {13, auth.Write, auth.Topic, h.produce.produce},
		kmsg.Fetch.Int16():                        {18, auth.Read, auth.Topic, h.fetch.fetch},
		kmsg.ListOffsets.Int16():                  {11, auth.Describe, auth.Topic, h.offsets.listOffsets},
		kmsg.Metadata.Int16():                     {13, auth.Describe, auth.Topic, h.metadata.metadata},
		kmsg.OffsetCommit.Int16():                 {10, auth.Read, auth.Group, h.groups.offsetCommit},
		kmsg.OffsetFetch.Int16():                  {10, auth.Describe, auth.Group, h.groups.offsetFetch},
		kmsg.FindCoordinator.Int16():              {6, auth.Describe, auth.Group, h.groups.findCoordinator},
		kmsg.JoinGroup.Int16():                    {9, auth.Read, auth.Group, h.groups.joinGroup},
		kmsg.Heartbeat.Int16():                    {4, auth.Read, auth.Group, h.groups.heartbeat},
		kmsg.LeaveGroup.Int16():                   {5, auth.Read, auth.Group, h.groups.leaveGroup},
		kmsg.SyncGroup.Int16():                    {5, auth.Read, auth.Group, h.groups.syncGroup},
		kmsg.DescribeGroups.Int16():               {6, auth.Describe, auth.Group, h.groups.describeGroups},
		kmsg.ListGroups.Int16():                   {5, auth.Describe, auth.Group, h.groups.listGroups},
		kmsg.ApiVersions.Int16():                  {4, 0, auth.NoResource, h.front.apiVersions},
		kmsg.SASLHandshake.Int16():                {1, 0, auth.NoResource, h.login.saslHandshake},
		kmsg.SASLAuthenticate.Int16():             {2, 0, auth.NoResource, h.login.saslAuthenticate},
		kmsg.CreateTopics.Int16():                 {7, auth.Create, auth.Topic, h.topics.createTopics},
		kmsg.DeleteTopics.Int16():                 {6, auth.Delete, auth.Topic, h.topics.deleteTopics},
		kmsg.DeleteRecords.Int16():                {2, auth.Delete, auth.Topic, h.offsets.deleteRecords},
		kmsg.InitProducerID.Int16():               {5, auth.Write, auth.TransactionalID, h.transactions.initProducerID},
		kmsg.AddPartitionsToTxn.Int16():           {5, auth.Write, auth.TransactionalID, h.transactions.addPartitionsToTxn},
		kmsg.AddOffsetsToTxn.Int16():              {4, auth.Write, auth.TransactionalID, h.transactions.addOffsetsToTxn},
		kmsg.EndTxn.Int16():                       {5, auth.Write, auth.TransactionalID, h.transactions.endTxn},
		kmsg.TxnOffsetCommit.Int16():              {5, auth.Write, auth.TransactionalID, h.transactions.txnOffsetCommit},
		kmsg.WriteTxnMarkers.Int16():              {2, auth.Alter, auth.Cluster, h.transactions.writeTxnMarkers},
		kmsg.OffsetForLeaderEpoch.Int16():         {4, auth.Describe, auth.Topic, h.offsets.offsetForLeaderEpoch},
		kmsg.DescribeConfigs.Int16():              {4, auth.DescribeConfigs, auth.Topic, h.configs.describeConfigs},
		kmsg.AlterConfigs.Int16():                 {2, auth.AlterConfigs, auth.Topic, h.configs.alterConfigs},
		kmsg.AlterReplicaLogDirs.Int16():          {2, auth.Alter, auth.Cluster, h.disks.alterReplicaLogDirs},
		kmsg.DescribeLogDirs.Int16():              {5, auth.Describe, auth.Cluster, h.disks.describeLogDirs},
		kmsg.CreatePartitions.Int16():             {3, auth.Alter, auth.Topic, h.topics.createPartitions},
		kmsg.DeleteGroups.Int16():                 {2, auth.Delete, auth.Group, h.groups.deleteGroups},
		kmsg.IncrementalAlterConfigs.Int16():      {1, auth.AlterConfigs, auth.Topic, h.configs.alterConfigs},
		kmsg.OffsetDelete.Int16():                 {0, auth.Delete, auth.Group, h.groups.offsetDelete},
		kmsg.DescribeQuorum.Int16():               {2, auth.Describe, auth.Cluster, h.cluster.describeQuorum},
		kmsg.AddRaftVoter.Int16():                 {1, auth.Alter, auth.Cluster, h.cluster.addRaftVoter},
		kmsg.RemoveRaftVoter.Int16():              {0, auth.Alter, auth.Cluster, h.cluster.removeRaftVoter},
		kmsg.DescribeProducers.Int16():            {0, auth.Read, auth.Topic, h.offsets.describeProducers},
		kmsg.DescribeTopicPartitions.Int16():      {0, auth.Describe, auth.Topic, h.metadata.describeTopicPartitions},
		kmsg.ElectLeaders.Int16():                 {2, auth.Alter, auth.Cluster, h.topics.electLeaders},
		kmsg.AlterPartitionAssignments.Int16():    {1, auth.Alter, auth.Cluster, h.topics.alterPartitionAssignments},
		kmsg.ListPartitionReassignments.Int16():   {0, auth.Describe, auth.Cluster, h.topics.listPartitionReassignments},
		kmsg.UnregisterBroker.Int16():             {0, auth.Alter, auth.Cluster, h.cluster.unregisterBroker},
		kmsg.DescribeTransactions.Int16():         {0, auth.Describe, auth.TransactionalID, h.transactions.describeTransactions},
		kmsg.ListTransactions.Int16():             {2, auth.Describe, auth.TransactionalID, h.transactions.listTransactions},
		kmsg.DescribeACLs.Int16():                 {3, auth.Describe, auth.Cluster, h.access.describeACLs},
		kmsg.CreateACLs.Int16():                   {3, auth.Alter, auth.Cluster, h.access.createACLs},
		kmsg.DeleteACLs.Int16():                   {3, auth.Alter, auth.Cluster, h.access.deleteACLs},
		kmsg.DescribeUserSCRAMCredentials.Int16(): {0, auth.Describe, auth.Cluster, h.access.describeUserSCRAMCredentials},
		kmsg.AlterUserSCRAMCredentials.Int16():    {0, auth.Alter, auth.Cluster, h.access.alterUserSCRAMCredentials},
		kmsg.CreateDelegationToken.Int16():        {3, auth.CreateTokens, auth.User, h.tokens.createDelegationToken},
		kmsg.RenewDelegationToken.Int16():         {2, 0, auth.NoResource, h.tokens.renewDelegationToken}, // of its own users
		kmsg.ExpireDelegationToken.Int16():        {2, 0, auth.NoResource, h.tokens.expireDelegationToken},
		kmsg.DescribeDelegationToken.Int16():      {3, auth.Describe, auth.DelegationToken, h.tokens.describeDelegationToken},
		kmsg.ListConfigResources.Int16():          {1, auth.DescribeConfigs, auth.Cluster, h.configs.listConfigResources},
		kmsg.DescribeClientQuotas.Int16():         {1, auth.DescribeConfigs, auth.Cluster, h.configs.describeClientQuotas},
		kmsg.AlterClientQuotas.Int16():            {1, auth.AlterConfigs, auth.Cluster, h.configs.alterClientQuotas},
		kmsg.GetTelemetrySubscriptions.Int16():    {0, 0, auth.NoResource, h.telemetry.getTelemetrySubscriptions},
		kmsg.PushTelemetry.Int16():                {0, 0, auth.NoResource, h.telemetry.pushTelemetry},
		kmsg.UpdateFeatures.Int16():               {2, auth.Alter, auth.Cluster, h.cluster.updateFeatures},
		kmsg.DescribeCluster.Int16():              {2, 0, auth.NoResource, h.metadata.describeCluster},
		kmsg.ConsumerGroupHeartbeat.Int16():       {1, auth.Read, auth.Group, h.groups.consumerGroupHeartbeat},
		kmsg.ConsumerGroupDescribe.Int16():        {1, auth.Describe, auth.Group, h.groups.consumerGroupDescribe},
	}
}

// changes tells of the APIs that change the cluster: the active controller has to serve
// them. Those about the quorum itself are among them, for only its leader knows how far
// the others are.
func changes(key int16) bool {
	switch key {
	case kmsg.CreateTopics.Int16(), kmsg.DeleteTopics.Int16(), kmsg.CreatePartitions.Int16(),
		kmsg.AlterConfigs.Int16(), kmsg.IncrementalAlterConfigs.Int16(), kmsg.AlterClientQuotas.Int16(),
		kmsg.CreateACLs.Int16(), kmsg.DeleteACLs.Int16(), kmsg.AlterUserSCRAMCredentials.Int16(),
		kmsg.CreateDelegationToken.Int16(), kmsg.RenewDelegationToken.Int16(), kmsg.ExpireDelegationToken.Int16(),
		kmsg.ElectLeaders.Int16(), kmsg.AlterPartitionAssignments.Int16(), kmsg.UnregisterBroker.Int16(),
		kmsg.UpdateFeatures.Int16(), kmsg.DescribeQuorum.Int16(), kmsg.AddRaftVoter.Int16(), kmsg.RemoveRaftVoter.Int16():
		return true
	}
	return false
}

// forBrokers is what only brokers ask of each other. It is served at the listeners by which brokers come, to clients that are
// one or at least say in ApiVersions that they are: those of a cluster's first start are not known yet.
func forBrokers(h *handlers) table {
	return table{
		kmsg.AlterPartition.Int16():      {3, auth.ClusterAction, auth.Cluster, h.cluster.alterPartition},
		kmsg.Envelope.Int16():            {0, auth.ClusterAction, auth.Cluster, h.front.envelope},
		kmsg.BrokerRegistration.Int16():  {4, auth.ClusterAction, auth.Cluster, h.cluster.brokerRegistration},
		kmsg.BrokerHeartbeat.Int16():     {2, auth.ClusterAction, auth.Cluster, h.cluster.brokerHeartbeat},
		kmsg.AllocateProducerIDs.Int16(): {0, auth.ClusterAction, auth.Cluster, h.cluster.allocateProducerIDs},
	}
}

// tables gives what is served to clients of an instance of a Kafka version, and what to
// brokers: they are of this program's version, whatever is shown to clients.
func tables(version string, h *handlers) (clients, brokers table, err error) {
	if clients, err = newTable(version, h); err != nil {
		return nil, nil, err
	}
	brokers = served(h)
	maps.Copy(brokers, forBrokers(h))
	return clients, brokers, nil
}

// shown returns what a session is told that there is. A client that has not logged in yet is told all, and served what it needs for that.
// Nil stands for any session. Why more to brokers and agents: what they ask for is as new as this program, whatever an instance of an
// older version shows to its clients.
func (a *API) shown(s *wire.Session) table {
	switch {
	case s == nil, s.Software == auth.BrokerSoftware && s.Brokers:
		return a.brokers
	case ofBelfry(s), s.Software == auth.AdminSoftware:
		return a.agents
	}
	return a.clients
}

// ofBelfry reports whether a client says that it is a broker or an agent of this program, which wants to hear things as they are
// rather than as Kafka's clients understand them.
func ofBelfry(s *wire.Session) bool {
	return s.Software == auth.BrokerSoftware || s.Software == auth.AgentSoftware
}

// newTable gives what is served by an instance of a Kafka version: everything
// up to the versions that this release of Kafka knew.
func newTable(version string, h *handlers) (table, error) {
	t := served(h)
	caps, err := release(version)
	if err != nil || caps == nil {
		return t, err
	}
	for key, r := range t {
		max, ok := caps.LookupMaxKeyVersion(key)
		if !ok {
			delete(t, key)
			continue
		}
		r.max = min(r.max, max)
		t[key] = r
	}
	return t, nil
}

// release finds the API versions of a Kafka release; nil is "no cap".
func release(version string) (*kversion.Versions, error) {
	if version == "" || version == "newest" {
		return nil, nil
	}
	if v := kversion.FromString(version); v != nil {
		return v, nil
	}
	return nil, fmt.Errorf("cannot cap the instance to Kafka version %q: no such release is known; use 1.1.0, 2.3.0, 2.7 or newest", version)
}
