package bench

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-mq/belfry/cmd/belfry/bench/load"
	"github.com/belfry-mq/belfry/cmd/belfry/bench/peer"
)

// How many access rules and quotas there are where their cost is measured.
const (
	manyRules  = 1000
	manyQuotas = 500
)

// securityLines are measured with a user who logs in by SCRAM-SHA-512 over TLS, and whom access rules allow what he does.
func securityLines(o Options) []Line {
	return []Line{
		{ID: idTLSProduce, Section: sectionSecurity, Name: "produce by TLS", Unit: mbs, Goal: 1.5},
		{ID: idTLSMade, Section: sectionSecurity, Name: "produce by TLS, batches made beforehand", Unit: mbs, Goal: 1.5},
		{ID: idTLSConsume, Section: sectionSecurity, Name: "consume by TLS", Unit: mbs, Goal: 1.5},
		{ID: idTLSFetch, Section: sectionSecurity, Name: "consume by TLS, answers thrown away unread", Unit: mbs, Goal: 1.5},
		{ID: idTLSAnswer, Section: sectionSecurity, Name: fmt.Sprintf("answer time by TLS at %d msg/s, p99", o.Rate), Unit: ms, Lower: true, Goal: 1.0 / 3},
		{ID: idTLSHandshakes, Section: sectionSecurity, Name: "TLS handshakes", Unit: "1/s", Goal: 2},
		{ID: idTLSMemory, Section: sectionSecurity, Name: fmt.Sprintf("memory, %d idle connections by TLS, logged in", o.IdleConnections), Unit: mib, Lower: true, Goal: 1.0 / 8, Limit: "without them"},
		{
			ID: idRules, Section: sectionSecurity, Unit: "msg/s", Limit: "without them", LimitGoal: 0.97,
			Name: fmt.Sprintf("produce by TLS, each message waits for its answer, with %d access rules and %d quotas", manyRules, manyQuotas),
		},
	}
}

// security measures TLS, log-ins, access rules and quotas.
func (r *run) security(ctx context.Context) error {
	id, err := peer.NewIdentity()
	if err != nil {
		return err
	}
	specs := []peer.Spec{peer.BelfrySecured(r.o.Program, r.o.Version, id)}
	if _, ok := r.spec(peer.Kafka); ok {
		s, err := peer.KafkaSecured(ctx, r.o.Cache, id)
		if err != nil {
			return err
		}
		specs = append(specs, s)
	}
	for _, s := range specs {
		r.res.Peers = append(r.res.Peers, Peer{Name: s.Name, Version: s.Version, Settings: s.Settings})
	}
	if err := r.securityMemory(ctx, specs, id); err != nil {
		return err
	}
	ls, stop, err := r.startAll(ctx, specs)
	if err != nil {
		return err
	}
	defer stop()
	for _, l := range ls {
		r.say("warming up %s", l.name)
		err := r.logIn(ctx, l, id)
		if err == nil {
			_, err = r.warmUp(ctx, l)
		}
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", l.name, err, l.Said())
		}
	}
	return r.rounds(ctx, ls, func(ctx context.Context, l *live) error {
		return r.steps(ctx, l, []step{
			{sectionSecurity, "produce by TLS", r.tlsProduce},
			{sectionSecurity, "consume by TLS", r.tlsConsume},
			{sectionSecurity, "answer times by TLS", r.tlsAnswer},
			{sectionSecurity, "TLS handshakes", r.tlsHandshakes},
			{sectionSecurity, "access rules and quotas", r.rules},
		})
	})
}

// logIn makes a user, as whom the peer's client comes from then on.
func (r *run) logIn(ctx context.Context, l *live, id *peer.Identity) error {
	user := &load.Login{TLS: id.TLS, User: "bench", Password: "of-no-worth"}
	if err := l.Admit(ctx, user); err != nil {
		return err
	}
	l.Kafka = load.Kafka{Addr: l.Secured, Login: user}
	return nil
}

// securityMemory measures fresh processes, one a round.
func (r *run) securityMemory(ctx context.Context, specs []peer.Spec, id *peer.Identity) error {
	for round := range r.o.Rounds {
		for i := range specs {
			s := specs[(i+round)%len(specs)]
			r.say("round %d of %d: %s, idle connections by TLS", round+1, r.o.Rounds, s.Name)
			if err := r.tlsMemory(ctx, s, id); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) tlsMemory(ctx context.Context, s peer.Spec, id *peer.Identity) error {
	l, err := r.start(ctx, s)
	if err != nil {
		return err
	}
	defer l.Stop()
	if err := r.logIn(ctx, l, id); err != nil {
		return fmt.Errorf("%s: %w\n%s", l.name, err, l.Said())
	}
	if l.name == peer.Belfry {
		r.res.note(idTLSMemory, limitColumn, l.Memory("VmRSS"))
	}
	done, err := l.Idle(ctx, r.o.IdleConnections, peer.Hello)
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", l.name, err, l.Said())
	}
	defer done()
	if err := sleep(ctx, settle); err != nil {
		return err
	}
	r.res.note(idTLSMemory, l.name, l.Memory("VmRSS"))
	return nil
}

// securedLoads are the loads of lines about TLS.
func (r *run) securedLoads() (all []workload) {
	for _, k := range tlsKinds {
		all = append(all, workload{name: "produce by TLS" + k.name, lines: []string{k.id}, settings: peer.PageCache(), secured: true, run: func(ctx context.Context, l *live, topic string) error {
			_, err := k.send(ctx, l, topic, r.o)
			return err
		}})
	}
	for _, w := range r.consumeLoads() {
		if id := map[string]string{"consume": idTLSConsume, "consume, unread": idTLSFetch}[w.name]; id != "" {
			w.name, w.lines, w.secured = strings.Replace(w.name, "consume", "consume by TLS", 1), []string{id}, true
			all = append(all, w)
		}
	}
	return append(all, workload{name: fmt.Sprintf("%d msg/s by TLS", r.o.Rate), lines: []string{idTLSAnswer}, settings: peer.PageCache(), secured: true, run: r.answers(load.Pace{Rate: r.o.Rate})})
}

// securedProfiles measures them on a node with profiles of itself.
func (r *run) securedProfiles(ctx context.Context, all []workload) error {
	if len(all) == 0 {
		return nil
	}
	id, err := peer.NewIdentity()
	if err != nil {
		return err
	}
	l, err := r.start(ctx, peer.BelfrySecuredProfiled(r.o.Program, r.o.Version, id))
	if err != nil {
		return err
	}
	defer l.Stop()
	if err := r.logIn(ctx, l, id); err != nil {
		return fmt.Errorf("%w\n%s", err, l.Said())
	}
	return r.profileEach(ctx, l, all)
}

// tlsKinds are the ways to produce by TLS.
var tlsKinds = []produceKind{{id: idTLSProduce, size: 1000}, {id: idTLSMade, name: ", batches made beforehand", size: 1000, made: true}}

func (r *run) tlsProduce(ctx context.Context, l *live) error {
	for _, k := range tlsKinds {
		err := r.on(ctx, l, l.pageCache(), func(topic string) error {
			a, err := k.send(ctx, l, topic, r.o)
			if err == nil {
				r.res.note(k.id, l.name, a.Rate())
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) tlsConsume(ctx context.Context, l *live) error {
	return r.on(ctx, l, l.pageCache(), func(topic string) error {
		if _, err := l.Produce(ctx, load.Produce{Topic: topic, Size: 1000, For: r.o.Time / 2}); err != nil {
			return err
		}
		a, err := l.Consume(ctx, topic, r.o.Time)
		if err != nil {
			return err
		}
		r.res.note(idTLSConsume, l.name, a.Rate())
		return r.fetch(ctx, l, idTLSFetch, topic)
	})
}

func (r *run) tlsAnswer(ctx context.Context, l *live) error {
	return r.on(ctx, l, l.pageCache(), func(topic string) error {
		ts, err := l.Answer(ctx, load.Pace{Topic: topic, Size: 1000, Rate: r.o.Rate, For: r.o.Time})
		if err == nil {
			r.res.note(idTLSAnswer, l.name, ts.Quantile(0.99))
		}
		return err
	})
}

func (r *run) tlsHandshakes(ctx context.Context, l *live) error {
	rate, err := l.Handshakes(ctx, r.o.Time, peer.Hello)
	if err == nil {
		r.res.note(idTLSHandshakes, l.name, rate)
	}
	return err
}

// rules measures the same load without other users' access rules and quotas and with them. Why message by message: each request is
// checked, however little is in it.
func (r *run) rules(ctx context.Context, l *live) error {
	return r.on(ctx, l, l.pageCache(), func(topic string) error {
		single := func(column string) error {
			a, err := l.Single(ctx, topic, 1000, r.o.Time)
			if err == nil {
				r.res.note(idRules, column, a.Rate()*1000) // of 1 000 bytes each
			}
			return err
		}
		if l.name == peer.Belfry {
			if err := single(limitColumn); err != nil {
				return err
			}
		}
		if err := l.Restrict(ctx, manyRules, manyQuotas, l.Login.User); err != nil {
			return err
		}
		if err := single(l.name); err != nil {
			return err
		}
		return l.Release(ctx, manyQuotas, l.Login.User)
	})
}
