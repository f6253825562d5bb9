package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent"
)

// usageBody is what a client has written and read a second.
type usageBody struct {
	User     string  `json:"user"`
	ClientID string  `json:"client_id"`
	Produced float64 `json:"producer_byte_rate"`
	Consumed float64 `json:"consumer_byte_rate"`
}

func quotaUsage(c *client) *cobra.Command {
	var agents agentTargets
	var broker int32
	only := usageFilter{rate: rateFlag{noLimit}}
	cmd := &cobra.Command{
		Use: "usage", Short: "Show which clients write and read most, in the last minutes", Args: noArgs,
		Long:    "Show which clients write and read most, as the agents have kept it of the last five minutes.\n\n(others) are all without a series of their own.",
		Example: "  belfry quota usage --top 5\n  belfry quota usage --broker 0 --direction produce --min-rate 10MB --min-percent 20",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := only.check(); err != nil {
				return err
			}
			selector := ""
			if cmd.Flags().Changed("broker") {
				selector = fmt.Sprintf(`{kafka_broker="%d"}`, broker)
			}
			found := map[[2]string]*usageBody{}
			for metric, set := range map[string]func(*usageBody, float64){
				"belfry_client_in_bytes_total":  func(u *usageBody, v float64) { u.Produced = v },
				"belfry_client_out_bytes_total": func(u *usageBody, v float64) { u.Consumed = v },
			} {
				if err := rates(cmd, agents, metric+selector, found, set); err != nil {
					return err
				}
			}
			all := only.apply(found)
			v := view{columns: columns("USER", "CLIENT ID", "PRODUCES", "CONSUMES"), body: all}
			for _, u := range all {
				v.rows = append(v.rows, []string{u.User, u.ClientID, size(int64(u.Produced)) + "/s", size(int64(u.Consumed)) + "/s"})
			}
			return c.show(cmd.OutOrStdout(), v)
		},
	}
	agentFlag(cmd, &agents)
	cmd.Flags().IntVar(&only.top, "top", 20, "how many clients")
	cmd.Flags().Int32Var(&broker, "broker", 0, "only on this broker (default: the sum of all)")
	cmd.Flags().StringVar(&only.direction, "direction", "", "sort and filter by produce or consume alone (default: by both)")
	cmd.Flags().Var(&only.rate, "min-rate", "only clients with at least so many `BYTES` a second, such as 10MB")
	cmd.Flags().Float64Var(&only.percent, "min-percent", 0, "only clients with at least so many `PERCENT` of what all produce, or consume")
	completeFixed(cmd, "direction", []string{"produce", "consume"})
	completeWith(cmd, "broker", c.completeBrokers)
	return cmd
}

// usageFilter says which clients are shown.
type usageFilter struct {
	top       int
	direction string // "": both
	rate      rateFlag
	percent   float64
}

func (f usageFilter) check() error {
	if !slices.Contains([]string{"", "produce", "consume"}, f.direction) {
		return usageError{fmt.Errorf("--direction %q is unknown: want produce or consume", f.direction)}
	}
	if !(f.percent >= 0 && f.percent <= 100) {
		return usageError{fmt.Errorf("--min-percent %v: want 0 to 100", f.percent)}
	}
	return nil
}

// apply returns the clients that pass, the largest first.
func (f usageFilter) apply(found map[[2]string]*usageBody) []usageBody {
	var sum usageBody
	for _, u := range found {
		sum.Produced, sum.Consumed = sum.Produced+u.Produced, sum.Consumed+u.Consumed
	}
	passes := func(rate, total float64) bool {
		return (f.rate.bytes == noLimit || rate >= float64(f.rate.bytes)) && (f.percent == 0 || rate > 0 && 100*rate >= f.percent*total)
	}
	all := []usageBody{}
	for _, u := range found {
		if f.direction != "consume" && passes(u.Produced, sum.Produced) || f.direction != "produce" && passes(u.Consumed, sum.Consumed) {
			all = append(all, *u)
		}
	}
	slices.SortFunc(all, func(a, b usageBody) int {
		return cmp.Or(cmp.Compare(f.counted(b), f.counted(a)), cmp.Compare(a.User+a.ClientID, b.User+b.ClientID))
	})
	return all[:min(len(all), max(f.top, 0))]
}

// counted returns the rate by which clients are sorted.
func (f usageFilter) counted(u usageBody) float64 {
	switch f.direction {
	case "produce":
		return u.Produced
	case "consume":
		return u.Consumed
	}
	return u.Produced + u.Consumed
}

// rates asks the history for the rate of a counter of each client.
func rates(cmd *cobra.Command, agents agentTargets, metric string, found map[[2]string]*usageBody, set func(*usageBody, float64)) error {
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string `json:"metric"`
				Value  [2]any            `json:"value"`
			} `json:"result"`
		} `json:"data"`
	}
	query := url.QueryEscape("sum by (user, client_id) (rate(" + metric + "[5m]))")
	if err := askAny(cmd.Context(), agents, http.MethodGet, agent.HistoryPath+"/api/v1/query?query="+query, nil, &answer); err != nil {
		return fmt.Errorf("cannot read what clients use: %w", err)
	}
	for _, r := range answer.Data.Result {
		text, _ := r.Value[1].(string)
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return errors.New("cannot read what clients use: the agent answers with something else than numbers")
		}
		who := [2]string{r.Metric["user"], r.Metric["client_id"]}
		if found[who] == nil {
			found[who] = &usageBody{User: who[0], ClientID: who[1]}
		}
		set(found[who], value)
	}
	return nil
}
