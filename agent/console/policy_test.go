package console

import (
	"encoding/json"
	"testing"
)

// TestPoliciesDecide: deny goes before allow, and what nothing allows is denied.
func TestPoliciesDecide(t *testing.T) {
	const operator = `{"Statement": [{"Effect": "Allow", "Action": ["dms:instance:get", "dms:instance:modify"]}]}`
	for _, test := range []struct {
		name, policies, action string
		instance               string
		facts                  map[string]string
		want                   bool
	}{
		{"nothing allows", `[]`, "dms:topic:list", "", nil, false},
		{"its own name", `[{"Statement": [{"Effect": "Allow", "Action": "dms:topic:list"}]}]`, "dms:topic:list", "", nil, true},
		{"another name", `[{"Statement": [{"Effect": "Allow", "Action": "dms:topic:list"}]}]`, "dms:topic:delete", "", nil, false},
		{"upper and lower case", `[{"Statement": [{"Effect": "Allow", "Action": "DMS:Topic:*"}]}]`, "dms:topic:delete", "", nil, true},
		{"a pattern has no other signs than *", `[{"Statement": [{"Effect": "Allow", "Action": "dms:topic:[a-z]*"}]}]`, "dms:topic:delete", "", nil, false},
		{"the reference's name for reading", `[` + operator + `]`, "dms:group:get", "", nil, true},
		{"the reference's name for changing", `[` + operator + `]`, "dms:topic:delete", "", nil, true},
		{"restarting is another action", `[` + operator + `]`, "dms:instance:modifyStatus", "", nil, false},
		{"who may change the instance may not give himself more", `[` + operator + `]`, manageAccess, "", nil, false},
		{"not by a pattern either", `[{"Statement": [{"Effect": "Allow", "Action": ["dms:instance:*"]}]}]`, manageAccess, "", nil, false},
		{
			"deny in another policy", `[` + operator + `, {"Statement": [{"Effect": "Deny", "Action": ["dms:topic:delete"]}]}]`,
			"dms:topic:delete", "", nil, false,
		},
		{
			"deny does not reach further", `[{"Statement": [{"Effect": "Deny", "Action": ["dms:topic:delete"]}, {"Effect": "Allow", "Action": ["dms:*:*"]}]}]`,
			"dms:topic:create", "", nil, true,
		},
		{"the instance", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Resource": "dms:*:*:kafka:abc*"}]}]`, "dms:topic:list", "abcdef", nil, true},
		{"another instance", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Resource": ["abc"]}]}]`, "dms:topic:list", "abcdef", nil, false},
		{
			"a condition holds", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"Bool": {"dms:ssl": ["true"]}}}]}]`,
			"dms:topic:list", "", map[string]string{ofSSL: "true"}, true,
		},
		{
			"a condition does not hold", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"Bool": {"dms:ssl": "true"}}}]}]`,
			"dms:topic:list", "", map[string]string{ofSSL: "false"}, false,
		},
		{
			"Bool wants a value", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"Bool": {"dms:publicIP": "false"}}}]}]`,
			"dms:topic:list", "", nil, false,
		},
		{
			"BoolIfExists does not", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"BoolIfExists": {"dms:publicIP": "false"}}}]}]`,
			"dms:topic:list", "", nil, true,
		},
		{
			"IsNullOrEmpty", `[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"IsNullOrEmpty": {"dms:publicIP": "true"}}}]}]`,
			"dms:topic:list", "", nil, true,
		},
		{
			"all conditions have to hold",
			`[{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Condition": {"Bool": {"dms:ssl": "true", "dms:publicIP": "true"}}}]}]`,
			"dms:topic:list", "", map[string]string{ofSSL: "true", ofPublic: "false"}, false,
		},
	} {
		var policies []Policy
		if err := json.Unmarshal([]byte(test.policies), &policies); err != nil {
			t.Fatal(err)
		}
		for _, p := range policies {
			if err := p.check(); err != nil {
				t.Errorf("%s: the policy is refused: %v", test.name, err)
			}
		}
		if got := decide(policies, question{test.action, test.instance, test.facts}); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

// TestFaultyPoliciesAreRefused: a misspelt word would deny nothing.
func TestFaultyPoliciesAreRefused(t *testing.T) {
	for _, text := range []string{
		`{}`,
		`{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Resources": "p1"}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:topics:delete"}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:*:*", "Condition": {"Bool": {"dms:ssl": "flase"}}}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:*:*", "Condition": {"Bool": {"dms:ssl": []}}}]}`,
		`{"Statement": [{"Effect": "deny", "Action": "dms:topic:delete"}]}`,
		`{"Statement": [{"Effect": "Deny"}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "topic:delete"}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:topic"}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:*:*", "Condition": {"StringEquals": {"dms:ssl": "true"}}}]}`,
		`{"Statement": [{"Effect": "Deny", "Action": "dms:*:*", "Condition": {"Bool": {"dms:tls": "true"}}}]}`,
	} {
		var p Policy
		if json.Unmarshal([]byte(text), &p) == nil && p.check() == nil {
			t.Errorf("%s is taken", text)
		}
	}
}

func TestPasswordsCanBeDeniedByTheActionsOfTheReference(t *testing.T) {
	for _, action := range []string{"dms:instance:resetAuthInfo", "dms:instance:modifyAuthInfo"} {
		policies := []Policy{systemPolicies()[fullAccess], {Statement: []Statement{{Effect: deny, Action: texts{action}}}}}
		if decide(policies, question{action: "dms:user:modify"}) || !decide(policies, question{action: "dms:topic:modify"}) {
			t.Errorf("to deny %s has to deny changes of passwords, and no others", action)
		}
	}
}
