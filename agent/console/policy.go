package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// Policy says what users may do. Its form is that of the reference, so that its policies can be taken over.
type Policy struct {
	Version   string      `json:"Version,omitempty"`
	Statement []Statement `json:"Statement"`
}

// Statement allows or denies actions.
type Statement struct {
	Effect    string                      `json:"Effect"`              // Allow or Deny
	Action    texts                       `json:"Action"`              // such as dms:topic:create; * stands for any text
	Resource  texts                       `json:"Resource,omitempty"`  // IDs of instances, also as dms:*:*:kafka:ID; none: all
	Condition map[string]map[string]texts `json:"Condition,omitempty"` // operator → key → values; all have to hold
}

// UnmarshalJSON refuses unknown fields. Why: without its misspelt Resource or Condition a statement allows more than it should.
func (s *Statement) UnmarshalJSON(b []byte) error {
	type fields Statement
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode((*fields)(s)); err != nil {
		return fmt.Errorf("%w: a statement has Effect, Action, Resource and Condition", err)
	}
	return nil
}

// texts are one or several texts: JSON may have a single one without a list.
type texts []string

// UnmarshalJSON reads both forms.
func (t *texts) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*t = texts{one}
		return nil
	}
	var all []string
	if err := json.Unmarshal(b, &all); err != nil {
		return err
	}
	*t = all
	return nil
}

// The effects of a statement.
const (
	allow = "Allow"
	deny  = "Deny"
)

// What conditions look at. A key without a value is absent.
const (
	ofSSL    = "dms:ssl"
	ofPublic = "dms:publicIP"
)

// The operators of conditions. Source: the reference's policies.
const (
	isBool         = "Bool"
	isBoolIfExists = "BoolIfExists"
	isNullOrEmpty  = "IsNullOrEmpty"
)

// Names of the policies that come with the program.
const (
	fullAccess = "FullAccess"
	userAccess = "UserAccess"
	readAccess = "ReadOnlyAccess"
)

// systemPolicies cannot be changed. UserAccess is for people who use the cluster and do not run it: no change of its parameters, tags,
// brokers, Kafka users, permissions and limits.
func systemPolicies() map[string]Policy {
	reads := texts{"dms:*:get*", "dms:*:list*"}
	uses := texts{"dms:topic:*", "dms:group:*", "dms:message:*", "dms:alarm:*", "dms:instance:deleteBackgroundTask"}
	return map[string]Policy{
		fullAccess: {Version: "1.1", Statement: []Statement{{Effect: allow, Action: texts{"dms:*:*"}}}},
		userAccess: {Version: "1.1", Statement: []Statement{{Effect: allow, Action: slices.Concat(reads, uses)}}},
		readAccess: {Version: "1.1", Statement: []Statement{{Effect: allow, Action: reads}}},
	}
}

// question is what policies are asked.
type question struct {
	action, instance string
	facts            map[string]string
}

// decide reports whether policies allow an action: one that denies goes before all that allow, and what none allows is denied.
func decide(policies []Policy, q question) bool {
	allowed := false
	for _, p := range policies {
		for _, s := range p.Statement {
			if !s.concerns(q) {
				continue
			}
			if s.Effect == deny {
				return false
			}
			allowed = true
		}
	}
	return allowed
}

func (s Statement) concerns(q question) bool {
	if !slices.ContainsFunc(s.Action, func(p string) bool { return covers(p, q.action) }) {
		return false
	}
	if len(s.Resource) > 0 && !slices.ContainsFunc(s.Resource, func(p string) bool { return like(p[strings.LastIndexByte(p, ':')+1:], q.instance) }) {
		return false
	}
	for operator, keys := range s.Condition {
		for k, want := range keys {
			if !holds(operator, want, q.facts[k]) {
				return false
			}
		}
	}
	return true
}

// covers reports whether a pattern matches one of the names of an action.
func covers(pattern, action string) bool {
	return slices.ContainsFunc(namesOf(action), func(name string) bool { return like(pattern, name) })
}

// manageAccess is the action for users and policies of the console. No wider name has it: who may change an instance must not be able to
// give himself more.
const manageAccess = "dms:access:manage"

// namesOf returns the names by which policies know an action: its own, and the one that the reference has for it, which knows only
// instances. Source: DMS for Kafka, "Permissions and Supported Actions".
func namesOf(action string) []string {
	parts := strings.Split(action, ":")
	switch {
	case len(parts) != 3 || parts[1] == "instance" || action == manageAccess:
		return []string{action}
	case strings.HasPrefix(parts[2], "get"), strings.HasPrefix(parts[2], "list"):
		return []string{action, "dms:instance:get"}
	case action == "dms:user:modify": // the password of a Kafka user
		return []string{action, "dms:instance:modify", "dms:instance:modifyAuthInfo", "dms:instance:resetAuthInfo"}
	}
	return []string{action, "dms:instance:modify"}
}

// like reports whether a name is as a pattern says, upper and lower case alike. Only * is special in a pattern.
func like(pattern, name string) bool {
	ok, err := path.Match(escapePattern(strings.ToLower(pattern)), strings.ToLower(name))
	return ok && err == nil
}

func escapePattern(p string) string {
	return strings.NewReplacer(`\`, `\\`, "?", `\?`, "[", `\[`).Replace(p)
}

// holds reports whether a condition holds for a value; "" is one that the instance does not have.
func holds(operator string, want texts, value string) bool {
	is := slices.ContainsFunc(want, func(w string) bool { return strings.EqualFold(w, value) })
	switch operator {
	case isBool:
		return value != "" && is
	case isBoolIfExists:
		return value == "" || is
	case isNullOrEmpty:
		return slices.ContainsFunc(want, func(w string) bool { return strings.EqualFold(w, fmt.Sprint(value == "")) })
	}
	panic("BUG: a policy has the operator " + operator)
}

// check returns what is wrong with a policy. Why so strict: a statement with a misspelt word would deny nothing.
func (p Policy) check() error {
	if len(p.Statement) == 0 {
		return problemOf(badValue, "the policy has no Statement")
	}
	operations := Operations()
	for i, s := range p.Statement {
		if err := oneOf("Effect", s.Effect, allow, deny); err != nil {
			return err
		}
		if len(s.Action) == 0 {
			return problemOf(badValue, "statement %d has no Action", i+1)
		}
		for _, a := range s.Action {
			if !strings.HasPrefix(strings.ToLower(a), "dms:") && a != "*" || a != "*" && strings.Count(a, ":") != 2 {
				return problemOf(badValue, "Action %q is none: want dms:RESOURCE:OPERATION, such as dms:topic:create", a)
			}
			if s.Effect == deny && !slices.ContainsFunc(operations, func(o Operation) bool { return covers(a, o.Action) }) {
				return problemOf(badValue, "Action %q denies nothing, as no operation has it: /openapi.json has the action of each as x-action", a)
			}
		}
		for operator, keys := range s.Condition {
			if err := oneOf("the operator of Condition", operator, isBool, isBoolIfExists, isNullOrEmpty); err != nil {
				return err
			}
			for _, k := range slices.Sorted(maps.Keys(keys)) {
				if err := oneOf("the key of Condition", k, ofSSL, ofPublic); err != nil {
					return err
				}
				if len(keys[k]) == 0 || slices.ContainsFunc(keys[k], func(v string) bool { return !like("true", v) && !like("false", v) }) {
					return problemOf(badValue, "the Condition %s is %q: want true or false", k, keys[k])
				}
			}
		}
	}
	return nil
}
