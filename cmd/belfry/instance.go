package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/broker/config"
)

func instanceCommand(c *client) *cobra.Command {
	to := &apiTarget{c: c, manager: true}
	cmd := noun("instance", "Create clusters with a running `belfry manager`, change, restart and delete them",
		instanceList(c, to), instanceDescribe(c, to), instanceFlavors(c, to), instanceCreate(c, to), instanceChange(c, to),
		instanceRestart(to), instanceDelete(to))
	flags := cmd.PersistentFlags()
	to.serverFlags(flags)
	flags.StringVar(&to.URL, "manager", "", "`URL` of a manager elsewhere: the same as --console")
	flags.StringVar(&to.dir, "dir", "", "`FOLDER` of a manager on this machine (default "+managerDir+")")
	return cmd
}

// instanceBody is what the commands show of an instance, as the management API has it.
type instanceBody struct {
	ID      string `json:"instance_id"`
	Name    string `json:"name"`
	Status  string `json:"status"`
	Reason  string `json:"status_reason,omitempty"`
	Brokers int    `json:"broker_num"`
	Flavor  string `json:"specification"`
	Version string `json:"engine_version"`
	Storage int64  `json:"storage_space"`
	Used    int64  `json:"used_storage_bytes"`
	Secured bool   `json:"ssl_enable"`
	Address string `json:"connect_address"`
	Port    int    `json:"port"`
	Text    string `json:"description,omitempty"`

	Listeners []struct {
		Bootstrap []string `json:"bootstrap_servers"`
	} `json:"listeners"`
}

func (i instanceBody) bootstrap() string {
	for _, l := range i.Listeners {
		if len(l.Bootstrap) > 0 {
			return strings.Join(l.Bootstrap, ",")
		}
	}
	return "-"
}

func instanceCreate(c *client, to *apiTarget) *cobra.Command {
	var storage, user string
	var brokers int
	var tags []string
	password := &passwordSource{}
	body := map[string]any{}
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a cluster and wait until it runs", Args: exactly(1, "one name"),
		Example: "  belfry instance create orders --brokers 3 --secure\n  belfry instance create orders --flavor kafka.2u4g.cluster --storage 300GB",
		RunE: func(cmd *cobra.Command, args []string) error {
			body["name"], body["broker_num"] = args[0], brokers
			if err := gigabytes(body, "storage_space", storage); err != nil {
				return err
			}
			labels, err := parseTags("--tag", tags)
			if err != nil {
				return err
			}
			body["tags"] = labels
			if user != "" {
				text, err := password.read(cmd, user)
				if err != nil {
					return err
				}
				body["access_user"], body["password"] = user, text
				if made := password.made(text); made != "" {
					c.say(cmd.OutOrStdout(), "password of %s: %s", user, made)
				}
			}
			var made begunBody
			if err := to.ask(cmd.Context(), http.MethodPost, "/v2/-/instances", body, &made); err != nil {
				return err
			}
			return to.wait(cmd, c, made, "instance %s runs", args[0])
		},
	}
	cmd.Flags().IntVar(&brokers, "brokers", 3, "how many")
	cmd.Flags().StringVar(&storage, "storage", "", "for all brokers together, such as 300GB (default: as much as the volume has)")
	cmd.Flags().StringVar(&user, "user", "", "a user of Kafka, beside admin, in a cluster with --secure")
	cmd.Flags().StringArrayVar(&tags, "tag", nil, "`KEY=VALUE`; may be repeated")
	password.flags(cmd)
	textFlag(cmd, body, "flavor", "product_id", "size class, which limits partitions and connections (default: custom, without limits)")
	textFlag(cmd, body, "kafka-version", "engine_version", "Kafka version that clients see (default: the newest)")
	textFlag(cmd, body, "description", "description", "free text")
	textFlag(cmd, body, "when-full", "retention_policy", "when the disk is full: produce_reject, or time_base, which deletes the oldest messages")
	listFlag(cmd, body, "zones", "available_zones", "racks of the brokers, in turn: one, or three and more")
	listFlag(cmd, body, "mechanisms", "sasl_enabled_mechanisms", "SASL mechanisms of a cluster with --secure")
	boolFlag(cmd, body, "secure", "ssl_enable", "clients log in by SASL over TLS")
	boolFlag(cmd, body, "auto-create-topics", "enable_auto_topic", "create topics that are produced to")
	boolFlag(cmd, body, "encrypt", "disk_encrypted_enable", "encrypt the data with the manager's log.encryption.key.file or Vault")
	return cmd
}

// The flags below set a field of a request, if they are given.

type field[T any] struct {
	set  func(T)
	read func(string) (T, error)
	kind string
	text string
}

func (f *field[T]) String() string { return f.text }
func (f *field[T]) Type() string   { return f.kind }
func (f *field[T]) Set(text string) error {
	v, err := f.read(text)
	if err == nil {
		f.text = text
		f.set(v)
	}
	return err
}

func textFlag(cmd *cobra.Command, body map[string]any, flag, name, help string) {
	cmd.Flags().Var(&field[string]{func(v string) { body[name] = v }, func(s string) (string, error) { return s, nil }, "string", ""}, flag, help)
}

func listFlag(cmd *cobra.Command, body map[string]any, flag, name, help string) {
	cmd.Flags().Var(&field[[]string]{func(v []string) { body[name] = v }, func(s string) ([]string, error) { return strings.Split(s, ","), nil }, "strings", ""}, flag, help)
}

func boolFlag(cmd *cobra.Command, body map[string]any, flag, name, help string) {
	cmd.Flags().Var(&field[bool]{func(v bool) { body[name] = v }, strconv.ParseBool, "bool", ""}, flag, help)
	cmd.Flags().Lookup(flag).NoOptDefVal = "true"
}

// gigabytes sets a field to a size that the command line has; "" leaves it out.
func gigabytes(body map[string]any, name, text string) error {
	if text == "" {
		return nil
	}
	v, err := config.Defaults().With(map[string]string{"storage_capacity": text})
	if err != nil {
		return usageError{fmt.Errorf("--storage %q: want a size such as 300GB", text)}
	}
	n := v.Int("storage_capacity")
	if n%(1<<30) != 0 || n == 0 {
		return usageError{fmt.Errorf("--storage %q: want whole gigabytes, such as 300GB", text)}
	}
	body[name] = n >> 30
	return nil
}

func instanceChange(c *client, to *apiTarget) *cobra.Command {
	var storage string
	var brokers int
	info, larger := map[string]any{}, map[string]any{}
	cmd := &cobra.Command{
		Use: "change NAME", Short: "Rename a cluster, add brokers or storage, change its flavor", Args: exactly(1, "one name"),
		Long: "Rename a cluster, add brokers or storage, change its flavor.\n\nBrokers and storage can only grow. Another flavor restarts the brokers, one after the other. New brokers get\n" +
			"partitions of new topics; `belfry balance run` gives them a share of the old ones.",
		Example: "  belfry instance change orders --brokers 5\n  belfry instance change orders --name payments",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := gigabytes(larger, "new_storage_space", storage); err != nil {
				return err
			}
			if brokers != 0 {
				larger["new_broker_num"] = brokers
			}
			if len(info)+len(larger) == 0 {
				return usageError{errors.New("nothing to change: name a flag such as --brokers")}
			}
			id, err := to.find(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			made := begunBody{ID: id}
			if len(info) > 0 {
				if err := to.ask(cmd.Context(), http.MethodPut, "/v2/-/instances/"+id, info, nil); err != nil {
					return err
				}
			}
			if len(larger) > 0 {
				if err := to.ask(cmd.Context(), http.MethodPost, "/v2/-/kafka/instances/"+id+"/extend", larger, &made); err != nil {
					return err
				}
			}
			return to.wait(cmd, c, made, "instance %s is changed", args[0])
		},
	}
	cmd.Flags().IntVar(&brokers, "brokers", 0, "how many there are to be")
	cmd.Flags().StringVar(&storage, "storage", "", "for all brokers together, such as 600GB")
	textFlag(cmd, larger, "flavor", "new_product_id", "size class")
	textFlag(cmd, info, "name", "name", "new name")
	textFlag(cmd, info, "description", "description", "free text")
	textFlag(cmd, info, "when-full", "retention_policy", "when the disk is full: produce_reject, or time_base, which deletes the oldest messages")
	return cmd
}

func instanceRestart(to *apiTarget) *cobra.Command {
	var brokers []int32
	var offline bool
	cmd := &cobra.Command{
		Use: "restart NAME…", Short: "Restart the brokers of clusters, one after the other, or start them", Args: atLeastOne("name"),
		Example: "  belfry instance restart orders payments\n  belfry instance restart orders --brokers 2",
		RunE: func(cmd *cobra.Command, names []string) error {
			return to.eachInstance(cmd, names, "instance %s was restarted", func(_ string, made *begunBody) error {
				body := map[string]any{"brokers": brokers, "accept_offline": offline}
				return to.ask(cmd.Context(), http.MethodPost, "/v2/-/instances/"+made.ID+"/restart", body, made)
			})
		},
	}
	cmd.Flags().Int32SliceVar(&brokers, "brokers", nil, "IDs of the brokers (default: all)")
	cmd.Flags().BoolVar(&offline, "accept-offline", false, "also restart a broker that has the only replica of a partition, which is not served meanwhile")
	return cmd
}

func instanceDelete(to *apiTarget) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "delete NAME…", Short: "Delete clusters with all their messages", Args: atLeastOne("name"), Example: "  belfry instance delete orders --yes",
		RunE: func(cmd *cobra.Command, names []string) error {
			return to.eachInstance(cmd, names, "instance %s is deleted", func(name string, made *begunBody) error {
				if err := confirm(cmd, yes, fmt.Sprintf("Instance %s will be deleted with all its messages.", name), name); err != nil {
					return err
				}
				var answer struct {
					Results []struct {
						Job   string `json:"job_id"`
						Error string `json:"error_msg"`
					} `json:"results"`
				}
				if err := to.ask(cmd.Context(), http.MethodPost, "/v2/-/instances/action", map[string]any{"action": "delete", "instances": []string{made.ID}}, &answer); err != nil {
					return err
				}
				if len(answer.Results) != 1 || answer.Results[0].Error != "" {
					return fmt.Errorf("cannot delete instance %s: %v", name, answer.Results)
				}
				made.Job = answer.Results[0].Job
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// begunBody names an instance and what is being done with it.
type begunBody struct {
	ID  string `json:"instance_id"`
	Job string `json:"job_id"`
}

// wait blocks until the task has ended, if there is one, and writes the result.
func (t *apiTarget) wait(cmd *cobra.Command, c *client, made begunBody, done, name string) error {
	if made.Job != "" {
		if err := t.follow(cmd, made.Job); err != nil {
			return err
		}
	}
	c.say(cmd.OutOrStdout(), done, name)
	return c.done(cmd.OutOrStdout(), made)
}

// eachInstance begins a task for one instance after the other, and waits for each. Programs get the task of a single instance, and of
// several a list.
func (t *apiTarget) eachInstance(cmd *cobra.Command, names []string, done string, begin func(name string, made *begunBody) error) error {
	start := func(name string) (made begunBody, err error) {
		if made.ID, err = t.find(cmd.Context(), name); err == nil {
			err = begin(name, &made)
		}
		return made, err
	}
	if len(names) == 1 {
		made, err := start(names[0])
		if err != nil {
			return err
		}
		return t.wait(cmd, t.c, made, done, names[0])
	}
	return t.c.actOnEach(cmd, names, done, func(name string) error {
		made, err := start(name)
		if err != nil {
			return err
		}
		return t.follow(cmd, made.Job)
	})
}

// instances returns all that the manager has.
func (t *apiTarget) instances(ctx context.Context) ([]instanceBody, error) {
	var list struct {
		Instances []instanceBody `json:"instances"`
	}
	err := t.ask(ctx, http.MethodGet, "/v2/-/instances", nil, &list)
	return list.Instances, err
}

// find returns the ID of an instance that has a name or ID.
func (t *apiTarget) find(ctx context.Context, name string) (string, error) {
	all, err := t.instances(ctx)
	var names []string
	for _, i := range all {
		if i.Name == name || i.ID == name {
			return i.ID, nil
		}
		names = append(names, i.Name)
	}
	if err != nil {
		return "", err
	}
	return "", fmt.Errorf("there is no instance %q; there are: %s", name, cmp.Or(strings.Join(names, ", "), "none"))
}
