package receiver

import (
	"errors"
	"time"
)

// The kinds of receivers that can be added while nodes run.
const (
	Webhook = "webhook"
	Email   = "email"
	SMS     = "sms"
)

// Settings say where a receiver's notifications go. Each kind has only its own fields.
type Settings struct {
	Kind        string `json:"kind"`
	MinSeverity string `json:"min_severity,omitempty"` // empty: every alarm
	OnlyNamed   bool   `json:"only_named,omitempty"`   // it gets only the alarms of rules that name it

	URL   string `json:"url,omitempty"`   // of a webhook; secret
	Token string `json:"token,omitempty"` // likewise

	To []string `json:"to,omitempty"` // mail addresses, or the recipients of text messages

	From      string `json:"from,omitempty"`
	Smarthost string `json:"smarthost,omitempty"`
	TLS       string `json:"tls,omitempty"`
	Username  string `json:"username,omitempty"`
	Password  string `json:"password,omitempty"` // secret

	Gateway string `json:"gateway,omitempty"` // for text messages, in YAML; secret
}

// Added is a receiver that a user has added while the nodes ran.
type Added struct {
	Name string `json:"name"`
	Settings
	Since time.Time `json:"since"` // when it was added, or got other recipients or alarms
	By    string    `json:"by"`    // who has changed it last
	At    time.Time `json:"at"`    // and when
}

// The reasons why a receiver is not added, changed or deleted. Errors that wrap them have no secrets.
var (
	ErrUnknown  = errors.New("there is no added receiver")
	ErrConflict = errors.New("cannot add the receiver")
	ErrWrong    = errors.New("cannot use the receiver")
)
