package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/metric"
)

func (s *Server) diskRoutes() []route {
	const base = "/v2/{project_id}/instances/{instance_id}/"
	return []route{
		read(base+"topics/diskusage", "dms:instance:get", "How much of each broker's disk the partitions use", s.diskUsage),
		read(base+"ces-hierarchy", "dms:instance:get", "What there is to measure: metrics by kind of object, and the objects", s.hierarchy),
	}
}

type partitionUse struct {
	Size      string  `json:"size"`
	Bytes     int64   `json:"size_bytes"`
	Topic     string  `json:"topic_name"`
	Partition string  `json:"topic_partition"`
	Percent   float64 `json:"percentage" doc:"of the broker's disk"`
}

type diskUse struct {
	Broker    string         `json:"broker_name"`
	Size      string         `json:"data_disk_size"`
	Use       string         `json:"data_disk_use"`
	Free      string         `json:"data_disk_free"`
	Percent   string         `json:"data_disk_use_percentage"`
	SizeBytes int64          `json:"data_disk_size_bytes" doc:"-1: the broker does not tell"`
	UseBytes  int64          `json:"data_disk_use_bytes" doc:"by message data"`
	FreeBytes int64          `json:"data_disk_free_bytes" doc:"-1: the broker does not tell"`
	Status    string         `json:"status" doc:"SUCCESS, or FAILED with a directory out of service"`
	Failed    []string       `json:"failed_directories"`
	Topics    []partitionUse `json:"topic_list" doc:"the largest first"`
}

type diskList struct {
	Brokers []diskUse `json:"broker_list"`
	Missing []string  `json:"missing" doc:"brokers that did not answer"`
}

type diskIn struct {
	Least   string `query:"minSize" doc:"only partitions of at least this size, such as 100M or 1G"`
	Top     int    `query:"top" doc:"only so many of each broker; default 50, at most 1000"`
	Percent string `query:"percentage" doc:"only partitions that use at least so much of the disk"`
}

// sizeOf reads a number of bytes with the units that the reference has.
func sizeOf(name, text string) (int64, error) {
	number, factor := strings.TrimSuffix(strings.ToUpper(text), "B"), int64(1)
	for i, unit := range []string{"K", "M", "G", "T"} {
		if rest, ok := strings.CutSuffix(number, unit); ok {
			number, factor = rest, 1<<(10*(i+1))
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || !(n >= 0) || n*float64(factor) > 1<<62 {
		return 0, problemOf(badValue, "%s is %q: want a size such as 100M or 1G", name, text)
	}
	return int64(n * float64(factor)), nil
}

// sizeText writes a number of bytes as the reference does.
func sizeText(n int64) string {
	if n < 0 {
		return ""
	}
	value, unit := float64(n), "B"
	for _, next := range []string{"K", "M", "G", "T"} {
		if value < 1024 {
			break
		}
		value, unit = value/1024, next
	}
	return fmt.Sprintf("%.4g%s", value, unit)
}

func (s *Server) diskUsage(c *call, in *diskIn) (*diskList, error) {
	least, percent := int64(0), 0.0
	var err error
	if in.Least != "" {
		if least, err = sizeOf("minSize", in.Least); err != nil {
			return nil, err
		}
	}
	if in.Percent != "" {
		if percent, err = strconv.ParseFloat(strings.TrimSuffix(in.Percent, "%"), 64); err != nil || !(percent >= 0 && percent <= 100) {
			return nil, problemOf(badValue, "percentage is %q: want 0 to 100", in.Percent)
		}
	}
	top := page{Limit: in.Top}
	if top.check() != nil {
		return nil, outOfRange("top", int64(in.Top), 1, mostPage)
	}
	disks, silent, err := s.disks(c)
	s.applyCapacities(c, disks)
	list := &diskList{Brokers: []diskUse{}, Missing: silentBrokers(silent)}
	for _, d := range disks {
		use := usageOf(d)
		use.Topics = slices.DeleteFunc(use.Topics, func(p partitionUse) bool { return p.Bytes < least || p.Percent < percent })
		use.Topics = use.Topics[:min(top.Limit, len(use.Topics))]
		list.Brokers = append(list.Brokers, use)
	}
	return list, err
}

// applyCapacities has each disk be as large as its broker's storage_capacity, where that is reached before the file system is full.
// Why: alarms and the capacity guard go by it, and DescribeLogDirs tells only of the file system.
func (s *Server) applyCapacities(ctx context.Context, disks []admin.BrokerDisk) {
	ctx, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	var asked sync.WaitGroup
	for i := range disks {
		asked.Go(func() {
			d := &disks[i]
			capacity := s.capacityOf(ctx, d.Broker)
			free := capacity
			for _, r := range d.Replicas {
				free -= r.Bytes
			}
			if capacity > 0 && free <= d.Usable {
				d.Total, d.Usable = capacity, max(0, free)
			}
		})
	}
	asked.Wait()
}

// capacityOf returns a broker's storage_capacity in bytes; 0 if it has none, or does not tell.
func (s *Server) capacityOf(ctx context.Context, broker int32) int64 {
	all, _ := s.admin.Settings(ctx, broker)
	for _, one := range all {
		if one.Name == "storage_capacity" {
			bytes, _ := sizeOf(one.Name, strings.Replace(strings.ToUpper(one.Value), "IB", "B", 1)) // the broker has checked it; GiB is GB there
			return bytes
		}
	}
	return 0
}

func usageOf(d admin.BrokerDisk) diskUse {
	u := diskUse{Broker: strconv.Itoa(int(d.Broker)), SizeBytes: d.Total, FreeBytes: d.Usable, Status: "SUCCESS", Failed: []string{}, Topics: []partitionUse{}}
	if len(d.Failed) > 0 {
		u.Status, u.Failed = "FAILED", d.Failed
	}
	for _, r := range d.Replicas {
		p := partitionUse{Size: sizeText(r.Bytes), Bytes: r.Bytes, Topic: r.Topic, Partition: strconv.Itoa(int(r.Partition))}
		if d.Total > 0 {
			p.Percent = 100 * float64(r.Bytes) / float64(d.Total)
		}
		u.UseBytes += r.Bytes
		u.Topics = append(u.Topics, p)
	}
	slices.SortStableFunc(u.Topics, func(a, b partitionUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
	u.Size, u.Use, u.Free = sizeText(u.SizeBytes), sizeText(u.UseBytes), sizeText(u.FreeBytes)
	if d.Total > 0 {
		u.Percent = fmt.Sprintf("%.1f%%", 100*float64(d.Total-d.Usable)/float64(d.Total))
	}
	return u
}

type dimension struct {
	Name     string      `json:"name"`
	Metrics  []string    `json:"metrics"`
	Keys     []string    `json:"key_name" doc:"labels of the series"`
	Route    []string    `json:"dim_router"`
	Children []dimension `json:"children,omitempty"`
}

type named struct {
	Name string `json:"name"`
}

type queue struct {
	Name       string  `json:"name"`
	Partitions []named `json:"partitions"`
}

type groupQueues struct {
	Name   string  `json:"name"`
	Queues []queue `json:"queues"`
}

type hierarchyBody struct {
	Dimensions []dimension   `json:"dimensions"`
	Instances  []named       `json:"instance_ids"`
	Nodes      []named       `json:"nodes"`
	Queues     []queue       `json:"queues"`
	Groups     []groupQueues `json:"groups"`
	Missing    []string      `json:"missing" doc:"brokers that did not answer; their groups are missing"`
}

// dimensions returns the metrics by the labels that they have. A metric of several objects belongs to the last one of its labels.
func dimensions() []dimension {
	labels := []string{metric.LabelBroker, metric.LabelTopic, metric.LabelPartition, metric.LabelGroup}
	instance := dimension{Name: metric.LabelInstance, Metrics: []string{}, Keys: []string{metric.LabelInstance}, Route: []string{metric.LabelInstance}}
	byLabels := map[string]*dimension{}
	for _, m := range metric.Catalog() {
		keys := slices.DeleteFunc(slices.Clone(labels), func(l string) bool { return !slices.Contains(m.Labels, l) })
		if len(keys) == 0 {
			instance.Metrics = append(instance.Metrics, string(m.ID))
			continue
		}
		at := strings.Join(keys, ",")
		if byLabels[at] == nil {
			byLabels[at] = &dimension{Name: keys[len(keys)-1], Metrics: []string{}, Keys: keys, Route: append([]string{metric.LabelInstance}, keys...)}
		}
		byLabels[at].Metrics = append(byLabels[at].Metrics, string(m.ID))
	}
	for _, at := range sortedNames(byLabels) {
		instance.Children = append(instance.Children, *byLabels[at])
	}
	return []dimension{instance}
}

func (s *Server) hierarchy(c *call, _ *nothing) (*hierarchyBody, error) {
	h := &hierarchyBody{Dimensions: dimensions(), Instances: []named{{s.o.InstanceID()}}, Nodes: []named{}, Queues: []queue{}, Groups: []groupQueues{}}
	brokers, err := s.admin.Brokers(c)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		h.Nodes = append(h.Nodes, named{strconv.Itoa(int(b.ID))})
	}
	topics, err := s.admin.Topics(c)
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		q := queue{Name: t.Name}
		for _, p := range t.Partitions {
			q.Partitions = append(q.Partitions, named{strconv.Itoa(int(p.Number))})
		}
		h.Queues = append(h.Queues, q)
	}
	groups, silent, err := inTime(c, s.admin.GroupLags)
	h.Missing = silentBrokers(silent)
	for _, g := range groups {
		of := groupQueues{Name: g.Name, Queues: []queue{}}
		for _, p := range g.Progress {
			if n := len(of.Queues); n == 0 || of.Queues[n-1].Name != p.Topic {
				of.Queues = append(of.Queues, queue{Name: p.Topic})
			}
			last := &of.Queues[len(of.Queues)-1]
			last.Partitions = append(last.Partitions, named{strconv.Itoa(int(p.Partition))})
		}
		h.Groups = append(h.Groups, of)
	}
	return h, err
}
