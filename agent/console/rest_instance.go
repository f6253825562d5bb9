package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/outage"
)

func (s *Server) instanceRoutes() []route {
	const base = "/v2/{project_id}/instances"
	return []route{
		read(base, listInstances, "List the instances: the one that this server is about, or all that it manages", s.instances).here(),
		read(base+"/{instance_id}", "dms:instance:get", "Show the instance", s.instance).here(),
		read(base+"/{instance_id}/management/cluster", "dms:instance:get", "Show the brokers, and whether each can be stopped", s.brokers),
		read(base+"/{instance_id}/management/coordinators", "dms:instance:get", "List the coordinators of the consumer groups", s.coordinators),
		change(http.MethodPost, base+"/{instance_id}/autotopic", "dms:instance:modify", "enable_auto_topic", "Switch the automatic creation of topics on or off", s.autoTopic),
	}
}

const listInstances = "dms:instance:list"

// States of an instance, of those that the reference has. Those that only clusters of Clusters have are exported.
const (
	running      = "RUNNING"
	faulty       = "ERROR" // no broker answers
	Creating     = "CREATING"
	CreateFailed = "CREATEFAILED"
	Running      = running
	Faulty       = faulty
	Restarting   = "RESTARTING"
	Extending    = "EXTENDING"
	ExtendFailed = "EXTENDEDFAILED"
	Deleting     = "DELETING"
)

type instanceBody struct {
	Name            string     `json:"name"`
	ID              string     `json:"instance_id"`
	Engine          string     `json:"engine"`
	Version         string     `json:"engine_version,omitempty"`
	Kind            string     `json:"type" doc:"single or cluster"`
	Text            string     `json:"description,omitempty"`
	Created         string     `json:"created_at,omitempty" doc:"ms since 1970, as text"`
	Status          string     `json:"status" doc:"RUNNING, or ERROR when no broker answers; of a managed instance also CREATING, CREATEFAILED, RESTARTING, EXTENDING, EXTENDEDFAILED, DELETING"`
	Reason          string     `json:"status_reason,omitempty" doc:"why it is so, or which brokers did not answer"`
	Flavor          string     `json:"specification,omitempty"`
	Product         string     `json:"product_id,omitempty" doc:"the same"`
	Storage         int64      `json:"storage_space,omitempty" doc:"GB that were asked for; 0: as much as the volumes have"`
	Extensions      int        `json:"extend_times,omitempty" doc:"how often the storage was extended"`
	Encrypted       bool       `json:"disk_encrypted,omitempty"`
	Brokers         int        `json:"broker_num" doc:"in service"`
	Partitions      string     `json:"partition_num" doc:"how many there may be; empty: no limit"`
	Address         string     `json:"connect_address" doc:"hosts of the brokers, separated by commas"`
	Port            int32      `json:"port"`
	Listeners       []Listener `json:"listeners" doc:"of the node that answers"`
	Ports           ports      `json:"port_protocols" doc:"the same as the reference has them"`
	Secured         bool       `json:"ssl_enable"`
	AutoTopic       bool       `json:"enable_auto_topic"`
	RetentionPolicy string     `json:"retention_policy,omitempty" doc:"time_base or produce_reject"`
	TotalSpace      int64      `json:"total_storage_space" doc:"GB"`
	UsedSpace       int64      `json:"used_storage_space" doc:"GB"`
	TotalBytes      int64      `json:"total_storage_bytes" doc:"of the volumes; -1: the brokers do not tell"`
	UsedBytes       int64      `json:"used_storage_bytes" doc:"of message data"`
	Zones           []string   `json:"available_zones"`
	Tags            []tag      `json:"tags"`
}

// ports are the addresses by who can reach them and how they log in.
type ports struct {
	Plain                bool   `json:"private_plain_enable"`
	PlainAddress         string `json:"private_plain_address"`
	Secured              bool   `json:"private_sasl_ssl_enable"`
	SecuredAddress       string `json:"private_sasl_ssl_address"`
	PublicPlain          bool   `json:"public_plain_enable"`
	PublicPlainAddress   string `json:"public_plain_address"`
	PublicSecured        bool   `json:"public_sasl_ssl_enable"`
	PublicSecuredAddress string `json:"public_sasl_ssl_address"`
}

func portsOf(all []Listener) (p ports) {
	for _, l := range all {
		switch public := l.Public(); {
		case l.Protocol == "SASL_SSL" && public:
			p.PublicSecured, p.PublicSecuredAddress = true, l.Address
		case l.Protocol == "SASL_SSL":
			p.Secured, p.SecuredAddress = true, l.Address
		case l.Protocol == "PLAINTEXT" && public:
			p.PublicPlain, p.PublicPlainAddress = true, l.Address
		case l.Protocol == "PLAINTEXT":
			p.Plain, p.PlainAddress = true, l.Address
		}
	}
	return p
}

const gigabyte = 1 << 30

type instanceList struct {
	Instances []instanceBody `json:"instances"`
	Number    int            `json:"instance_num" doc:"how many match, on all pages"`
}

type instancesIn struct {
	Name   string `query:"name"`
	ID     string `query:"instance_id"`
	Status string `query:"status"`
	Exact  bool   `query:"exact_match_name" doc:"the name as a whole, instead of a part of it"`

	Address string `query:"address" doc:"part of the address of a broker"`
	Tag     string `query:"tag" doc:"KEY or KEY=VALUE"`

	Limit  int    `query:"limit" doc:"at most so many; default and at most 1000"`
	Offset int    `query:"offset" doc:"how many to skip"`
	Search string `query:"search" doc:"part of the name, the ID or the address of a broker, upper and lower case alike"`
	Sort   string `query:"sort" doc:"field to sort by; with - before it descending"`
}

func (s *Server) instances(c *call, in *instancesIn) (*instanceList, error) {
	var all []instanceBody
	for _, one := range s.visible(c) {
		if in.matches(one) {
			all = append(all, *one)
		}
	}
	wanted := page{Limit: cmp.Or(in.Limit, mostPage), Offset: in.Offset, Search: in.Search, Sort: in.Sort}
	shown, total, err := paged(&wanted, all, func(b instanceBody) string { return b.Name + " " + b.ID + " " + b.addresses() }, order[instanceBody]{
		"name":               func(a, b instanceBody) int { return strings.Compare(a.Name, b.Name) },
		"status":             func(a, b instanceBody) int { return strings.Compare(a.Status, b.Status) },
		"broker_num":         func(a, b instanceBody) int { return cmp.Compare(a.Brokers, b.Brokers) },
		"specification":      func(a, b instanceBody) int { return strings.Compare(a.Flavor, b.Flavor) },
		"used_storage_bytes": func(a, b instanceBody) int { return cmp.Compare(a.UsedBytes, b.UsedBytes) },
	})
	return &instanceList{shown, total}, err
}

// addresses returns those of all brokers, separated by spaces.
func (b *instanceBody) addresses() string {
	var all []string
	for _, l := range b.Listeners {
		all = append(append(all, l.Address), l.Bootstrap...)
	}
	return strings.Join(all, " ")
}

func (in *instancesIn) matches(one *instanceBody) bool {
	key, value, valued := strings.Cut(in.Tag, "=")
	switch {
	case in.ID != "" && in.ID != one.ID && in.ID != anyInstance, in.Status != "" && in.Status != one.Status:
		return false
	case in.Exact && in.Name != "" && in.Name != one.Name, !strings.Contains(one.Name, in.Name):
		return false
	case !strings.Contains(one.addresses(), in.Address):
		return false
	}
	return in.Tag == "" || slices.ContainsFunc(one.Tags, func(t tag) bool { return t.Key == key && (!valued || t.Value == value) })
}

// visible returns the instances that the user may see.
func (s *Server) visible(c *call) []*instanceBody {
	if s.o.Clusters != nil {
		return s.showClusters(c)
	}
	return []*instanceBody{s.describe(c)}
}

func (s *Server) instance(c *call, _ *nothing) (*instanceBody, error) {
	if s.o.Clusters != nil {
		return s.managedInstance(c)
	}
	return s.describe(c), nil
}

// describe returns what is known of the instance, also while no broker answers.
func (s *Server) describe(ctx context.Context) *instanceBody {
	i := s.o.Instance()
	b := &instanceBody{
		ID: s.o.InstanceID(), Name: i.Name, Engine: "kafka", Version: i.Version, Kind: "single", Status: running, Flavor: i.Flavor, Product: i.Flavor,
		Listeners: i.Listeners, Ports: portsOf(i.Listeners), Secured: i.Secured, RetentionPolicy: i.RetentionPolicy, TotalBytes: -1, Zones: []string{}, Tags: []tag{},
	}
	if b.Name == "" {
		b.Name = b.ID
	}
	if b.Listeners == nil {
		b.Listeners = []Listener{}
	}
	if i.PartitionLimit > 0 {
		b.Partitions = strconv.FormatInt(i.PartitionLimit, 10)
	}
	if err := s.ask(ctx, b); err != nil {
		b.Status, b.Reason = faulty, err.Error()
	}
	return b
}

// ask fills in what the brokers tell.
func (s *Server) ask(ctx context.Context, b *instanceBody) error {
	brokers, err := s.admin.Brokers(ctx)
	if err != nil {
		return err
	}
	var hosts []string
	for _, one := range brokers {
		hosts = append(hosts, one.Host)
		b.Port = one.Port
		if one.Rack != "" && !slices.Contains(b.Zones, one.Rack) {
			b.Zones = append(b.Zones, one.Rack)
		}
	}
	if b.Brokers = len(brokers); b.Brokers > 1 {
		b.Kind = "cluster"
	}
	b.Address = strings.Join(hosts, ",")
	disks, silent, err := s.disks(ctx)
	if err != nil {
		return err
	}
	if len(silent) > 0 {
		b.Reason = "no answer from " + strings.Join(silentBrokers(silent), ", ")
	}
	for _, d := range disks {
		if d.Total >= 0 {
			b.TotalBytes = max(b.TotalBytes, 0) + d.Total
		}
		for _, r := range d.Replicas {
			b.UsedBytes += r.Bytes
		}
	}
	b.TotalSpace, b.UsedSpace = max(b.TotalBytes, 0)/gigabyte, (b.UsedBytes+gigabyte-1)/gigabyte
	values, err := s.settings(ctx)
	if err != nil {
		return err
	}
	b.AutoTopic, b.Tags = values[autoCreate].Value == "true", tagsIn(values[tagSetting].Value)
	return nil
}

// settings returns the settings of the first broker that answers, by name.
func (s *Server) settings(ctx context.Context) (map[string]admin.Setting, error) {
	all, err := s.admin.AnySettings(ctx)
	if err != nil {
		return nil, err
	}
	values := make(map[string]admin.Setting, len(all))
	for _, one := range all {
		values[one.Name] = one
	}
	return values, nil
}

// silentBrokers names brokers that did not answer.
func silentBrokers(ids []int32) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = fmt.Sprintf("broker %d", id)
	}
	return names
}

type brokerBody struct {
	ID              string   `json:"broker_id"`
	Host            string   `json:"host"`
	Port            int32    `json:"port"`
	Rack            string   `json:"rack"`
	Controller      bool     `json:"is_controller"`
	Healthy         bool     `json:"is_health" doc:"it is in service"`
	Leaders         int      `json:"leaders" doc:"partitions that it leads"`
	Replicas        int      `json:"replicas"`
	UnderReplicated int      `json:"under_replicated" doc:"of its replicas, those that are not in sync"`
	Safe            bool     `json:"safe_to_stop"`
	Reasons         []string `json:"reasons" doc:"why it is not"`
}

type clusterBody struct {
	Controller       string       `json:"controller"`
	Brokers          []brokerBody `json:"brokers"`
	Topics           int          `json:"topics_count"`
	Partitions       int          `json:"partitions_count"`
	OnlinePartitions int          `json:"online_partitions_count"`
	Replicas         int          `json:"replicas_count"`
	InSync           int          `json:"isr_replicas_count"`
	Groups           int          `json:"consumers_count"`
	Unknown          []string     `json:"unknown" doc:"what could not be learnt"`
}

type clusterAnswer struct {
	Cluster clusterBody `json:"cluster"`
}

func (s *Server) brokers(c *call, _ *nothing) (*clusterAnswer, error) {
	reach := s.o.Cluster
	reach.RequestTimeout = listLimit // a page shows what the others know
	var standing *cluster.Standing
	var groups []admin.Group
	var silent []int32
	var all errgroup.Group
	all.Go(func() (err error) { standing, err = admin.Standing(c, reach); return err })
	all.Go(func() (err error) { groups, silent, err = s.groupList(c); return err })
	if err := all.Wait(); err != nil {
		if explain(err).status == http.StatusInternalServerError { // such as a connection that a stopping broker has closed
			return nil, problemOf(noAnswer, "%v", err)
		}
		return nil, err
	}
	for _, name := range silentBrokers(silent) {
		standing.Unknown = append(standing.Unknown, "the consumer groups of "+name)
	}
	b := clusterBody{Controller: strconv.Itoa(int(standing.Controller)), Topics: len(standing.Topics), Groups: len(groups), Unknown: standing.Unknown, Brokers: []brokerBody{}}
	if b.Unknown == nil {
		b.Unknown = []string{}
	}
	for _, m := range standing.Members {
		b.Brokers = append(b.Brokers, brokerOf(standing, m))
	}
	for _, t := range standing.Topics {
		for _, p := range t.Partitions {
			b.count(p)
		}
	}
	return &clusterAnswer{b}, nil
}

func brokerOf(standing *cluster.Standing, m cluster.Member) brokerBody {
	verdict := outage.Judge(standing, m.ID)
	b := brokerBody{
		ID: strconv.Itoa(int(m.ID)), Host: m.Host, Port: m.Port, Rack: m.Rack, Controller: m.ID == standing.Controller,
		Healthy: !m.Fenced, Safe: verdict.Safe, Reasons: []string{},
	}
	for _, r := range verdict.Reasons {
		b.Reasons = append(b.Reasons, r.String())
	}
	return b
}

// count adds a partition to the sums.
func (b *clusterBody) count(p cluster.Partition) {
	b.Partitions++
	b.Replicas += len(p.Replicas)
	b.InSync += len(p.ISR)
	if p.Leader >= 0 {
		b.OnlinePartitions++
	}
	for i := range b.Brokers {
		id, _ := strconv.Atoi(b.Brokers[i].ID) // brokerOf has written it
		one := &b.Brokers[i]
		if p.Leader == int32(id) {
			one.Leaders++
		}
		if slices.Contains(p.Replicas, int32(id)) {
			one.Replicas++
			if !slices.Contains(p.ISR, int32(id)) {
				one.UnderReplicated++
			}
		}
	}
}

type coordinator struct {
	Group string `json:"group_id"`
	ID    int32  `json:"id"`
	Host  string `json:"host"`
	Port  int32  `json:"port"`
}

type coordinatorList struct {
	Coordinators []coordinator `json:"coordinators"`
	Missing      []string      `json:"missing" doc:"brokers that did not answer; their groups are missing"`
}

func (s *Server) coordinators(c *call, _ *nothing) (*coordinatorList, error) {
	brokers, err := s.admin.Brokers(c)
	if err != nil {
		return nil, err
	}
	groups, silent, err := s.groupList(c)
	list := &coordinatorList{Coordinators: []coordinator{}, Missing: silentBrokers(silent)}
	for _, g := range groups {
		at := coordinator{Group: g.Name, ID: g.Coordinator}
		for _, b := range brokers {
			if b.ID == g.Coordinator {
				at.Host, at.Port = b.Host, b.Port
			}
		}
		list.Coordinators = append(list.Coordinators, at)
	}
	return list, err
}

// autoCreate is the setting that has topics made when they are first used.
const autoCreate = "auto.create.topics.enable"

type autoTopicRequest struct {
	Body struct {
		Enable bool `json:"enable_auto_topic"`
	}
}

func (s *Server) autoTopic(c *call, in *autoTopicRequest) (none, error) {
	value := strconv.FormatBool(in.Body.Enable)
	return none{}, s.admin.ChangeSettings(c, admin.SettingsChange{Set: map[string]*string{autoCreate: &value}})
}
