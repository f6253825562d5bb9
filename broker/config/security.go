package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// security are the settings that protect a cluster, under Kafka's names but for the first three and ssl.crl.location.
var security = []Setting{
	{Name: "security", Scope: Node, Kind: String, Default: "off", Values: []string{"off", "prepare", "on"}, Uniform: true, Help: "Whether clients have to log in by SASL over TLS and may do only what access rules allow. At its first start a node then makes what it needs: an authority, certificates, and the first user. prepare = as off, but nodes with security=on can be in the same cluster: the step between the two while a cluster runs."},
	{Name: "security.dir", Scope: Node, Kind: String, Path: true, Help: "Directory for the authority, the certificates and the files for clients that security=on makes; empty = security under the first of log.dirs."},
	{Name: "cluster.revoked.nodes", Scope: Node, Kind: List, Dynamic: true, form: checkRevoked, Help: "Nodes that were shut out, as belfry security revoke adds them: NODE:TIME, several separated by commas. No node accepts a certificate of theirs that was issued before."},
	{Name: "users.max", Scope: Node, Kind: Int, Default: "20", Min: 1, Max: 10_000, Dynamic: true, Help: "Most users that can log in by SASL."},
	{Name: "listener.security.protocol.map", Scope: Node, Kind: List, Dynamic: true, OneNode: true, form: checkProtocols, Help: "Security protocol of each listener, NAME:PROTOCOL; PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. A listener that is not here has the protocol of its name, PUBLIC and others have PLAINTEXT, or SASL_SSL with security=on."},
	{Name: "sasl.enabled.mechanisms", Scope: Node, PerListener: true, Kind: List, Default: "SCRAM-SHA-512", Values: []string{"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", oauthBearer}, Help: "What clients can log in with. PLAIN sends the password itself, and OAUTHBEARER a token: use them with SASL_SSL."},
	{Name: "connections.max.reauth.ms", Scope: Node, PerListener: true, Kind: Long, Unit: "ms", Default: "0", Min: 0, Max: unlimited, Help: "How long a login lasts; clients log in again on the same connection before (KIP-368). 0 = as long as the connection."},
	{Name: "sasl.oauthbearer.jwks.endpoint.url", Scope: Node, Kind: String, form: checkKeySet, Help: "Key set (JWKS) of the identity provider whose tokens clients log in with by OAUTHBEARER: https://HOST/PATH, http only on this machine, or file:///PATH."},
	{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "3600000", Min: 1000, Max: unlimited, Help: "How often the key set is read again. It is also read for a token whose key is not in it, at most every 3 seconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "100", Min: 1, Max: unlimited, Help: "How long to wait after the key set could not be read; the time doubles with each attempt."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "10000", Min: 1, Max: unlimited, Help: "Longest such wait."},
	{Name: "sasl.oauthbearer.expected.audience", Scope: Node, Kind: List, Help: "Audiences of which a token must name one (aud); empty = only tokens without an audience are taken."},
	{Name: "sasl.oauthbearer.expected.issuer", Scope: Node, Kind: String, Help: "Issuer that a token must name (iss); empty = any."},
	{Name: "sasl.oauthbearer.scope.claim.name", Scope: Node, Kind: String, Default: "scope", Help: "Claim with the scopes of a token, a text or a list of texts; one of another form is refused. Scopes allow nothing, access rules do."},
	{Name: "sasl.oauthbearer.sub.claim.name", Scope: Node, Kind: String, Default: "sub", Help: "Claim with the user's name."},
	{Name: "sasl.oauthbearer.clock.skew.seconds", Scope: Node, Kind: Int, Unit: "seconds", Default: "30", Min: 0, Max: 3600, Help: "By how much the clocks of the identity provider and this node may differ."},
	{Name: "delegation.token.secret.key", Scope: Node, Kind: Password, Sensitive: true, Help: "Secret by which nodes make and check delegation tokens, a long text that is the same on all of them; empty = there are none. Another one makes all tokens invalid."},
	{Name: "delegation.token.max.lifetime.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "604800000", Min: 1, Max: unlimited, Uniform: true, Help: "How long a delegation token can be renewed."},
	{Name: "delegation.token.expiry.time.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "86400000", Min: 1, Max: unlimited, Uniform: true, Help: "How long a delegation token is valid unless it is renewed."},
	{Name: "delegation.token.expiry.check.interval.ms", Scope: Node, Kind: Long, Unit: "ms", Default: "3600000", Min: 1, Max: unlimited, Help: "How often expired delegation tokens are removed. They are refused as soon as they have expired."},
	{Name: "ssl.keystore.location", Scope: Node, PerListener: true, Kind: String, Path: true, Help: "File with this node's certificate chain and private key: PEM, JKS or PKCS12."},
	{Name: "ssl.keystore.type", Scope: Node, PerListener: true, Kind: String, Values: []string{"", "PEM", "JKS", "PKCS12"}, Help: "Its format; empty = what the file looks like."},
	{Name: "ssl.keystore.password", Scope: Node, PerListener: true, Kind: Password, Sensitive: true, Help: "Its password."},
	{Name: "ssl.key.password", Scope: Node, PerListener: true, Kind: Password, Sensitive: true, Help: "Password of the private key in it, if it has one of its own."},
	{Name: "ssl.keystore.certificate.chain", Scope: Node, PerListener: true, Kind: String, Help: "The certificate chain itself in PEM form, instead of ssl.keystore.location."},
	{Name: "ssl.keystore.key", Scope: Node, PerListener: true, Kind: Password, Sensitive: true, Help: "The private key itself in PEM form, with ssl.keystore.certificate.chain."},
	{Name: "ssl.truststore.location", Scope: Node, PerListener: true, Kind: String, Path: true, Help: "File with the authorities whose certificates clients and other brokers may have: PEM, JKS or PKCS12."},
	{Name: "ssl.truststore.type", Scope: Node, PerListener: true, Kind: String, Values: []string{"", "PEM", "JKS", "PKCS12"}, Help: "Its format; empty = what the file looks like."},
	{Name: "ssl.truststore.password", Scope: Node, PerListener: true, Kind: Password, Sensitive: true, Help: "Its password."},
	{Name: "ssl.truststore.certificates", Scope: Node, PerListener: true, Kind: String, Help: "The authorities themselves in PEM form, instead of ssl.truststore.location."},
	{Name: "ssl.crl.location", Scope: Node, PerListener: true, Kind: String, Path: true, Help: "File with lists of revoked certificates, PEM or DER, each signed by an authority that is trusted; clients and nodes with such a certificate are refused. Belfry's own setting, under the name that librdkafka gives it."},
	{Name: "ssl.client.auth", Scope: Node, PerListener: true, Kind: String, Default: "none", Values: []string{"none", "requested", "required"}, Dynamic: true, OneNode: true, Help: "Whether clients prove with a certificate who they are: mutual TLS."},
	{Name: "ssl.principal.mapping.rules", Scope: Node, Kind: String, Default: "DEFAULT", Help: "How the name in a client's certificate becomes a user's name: RULE:PATTERN/REPLACEMENT/[LU], several separated by commas; DEFAULT = the whole name."},
	{Name: "log.encryption.key.file", Scope: Node, Kind: String, Path: true, Help: "File with the key for encrypted log directories: 32 random bytes in base64, to which only the node's user has access. For a new node only. Other nodes of the cluster may have another key, or none."},
	{Name: "log.encryption.vault.address", Scope: Node, Kind: String, form: checkVault, Help: "URL of the HashiCorp Vault that has the key, instead of log.encryption.key.file: https://HOST:PORT, http only on this machine. The node needs it when it starts."},
	{Name: "log.encryption.vault.key", Scope: Node, Kind: String, Help: "Name of the key in Vault's transit secrets engine: NAME, or MOUNT/NAME if the engine is not mounted at transit. A namespace stands before the mount."},
	{Name: "log.encryption.vault.token.file", Scope: Node, Kind: String, Path: true, Help: "File with the token for Vault, to which only the node's user has access."},
	{Name: "authorizer.class.name", Scope: Node, Kind: String, Values: []string{"", StandardAuthorizer, "kafka.security.authorizer.AclAuthorizer"}, Help: "Any of Kafka's authorizers = access rules are in force, also without security=on."},
	{Name: "super.users", Scope: Node, Kind: String, Uniform: true, Help: "Principals that may do everything: User:NAME, several separated by semicolons."},
	{Name: "allow.everyone.if.no.acl.found", Scope: Node, Kind: Bool, Default: "true", Uniform: true, Help: "Whether a topic, group or transactional ID that no access rule is about is open to every user. What changes the cluster itself always needs a rule, or a super user."},
}

// revokedNode is one entry of cluster.revoked.nodes: a node, and seconds since 1970; without them it is of now.
var revokedNode = regexp.MustCompile(`^[0-9]{1,10}(:[0-9]{1,11})?$`)

func checkRevoked(text string) (want string) {
	if slices.ContainsFunc(split(text), func(entry string) bool { return !revokedNode.MatchString(entry) }) {
		return "NODE:TIME, several separated by commas, such as 4:1767225600"
	}
	return ""
}

// StandardAuthorizer is the class of Kafka's authorizer.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// Security protocols of listeners, by Kafka's numbers.
var protocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

func checkProtocols(text string) (want string) {
	for _, part := range split(text) {
		name, protocol, ok := strings.Cut(part, ":")
		if !ok || name == "" || !slices.Contains(protocols, strings.ToUpper(protocol)) {
			return "NAME:PROTOCOL, several separated by commas; PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
		}
	}
	return ""
}

// Certified reports whether the node has a certificate by which the others know it: security=on or prepare.
func (v *Values) Certified() bool { return v.Secured() || v.String("security") == "prepare" }

// Secured reports whether the node makes its own security: security=on.
func (v *Values) Secured() bool { return v.String("security") == "on" }

// Enforced reports whether access rules are in force.
func (v *Values) Enforced() bool { return v.Secured() || v.String("authorizer.class.name") != "" }

// Protocol returns the number of a listener's security protocol.
//
// Errors: there is no such protocol.
func (v *Values) Protocol(listener string) (int16, error) {
	protocol := ""
	for _, part := range v.List("listener.security.protocol.map") {
		if name, p, _ := strings.Cut(part, ":"); strings.EqualFold(name, listener) {
			protocol = strings.ToUpper(p)
		}
	}
	switch {
	case protocol != "":
	case slices.Contains(protocols, listener):
		protocol = listener
	case strings.HasPrefix(listener, "SSL") || strings.HasPrefix(listener, "SASL"): // whoever calls it so wants no plain text
		return 0, fmt.Errorf("listener.security.protocol.map does not say which protocol listener %s has; want %s:SASL_SSL or another one", listener, listener)
	case v.Secured():
		protocol = "SASL_SSL"
	default:
		protocol = "PLAINTEXT"
	}
	n := slices.Index(protocols, protocol)
	if n < 0 {
		return 0, fmt.Errorf("listener %s has the unknown security protocol %q", listener, protocol)
	}
	return int16(n), nil
}
