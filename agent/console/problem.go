package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/agent/task"
)

// problem is an error as the API answers it. The digits of its code after DMS.00 begin with the HTTP status.
type problem struct {
	status int
	Code   string `json:"error_code"`
	Text   string `json:"error_msg"`
}

func (p *problem) Error() string { return p.Text }

// The kinds of problems: HTTP status × 1000 + a number.
const (
	badBody        = 400_001
	badValue       = 400_002
	refused        = 400_003 // by the cluster
	badSignIn      = 400_004 // that the browser has not begun
	notSignedIn    = 401_001
	wrongPassword  = 401_002
	badToken       = 401_003 // of the identity provider, as the next ones
	wrongAudience  = 401_004
	wrongClock     = 401_005
	noPolicy       = 401_006
	badUser        = 401_007
	refusedSignIn  = 401_008
	notPermitted   = 403_001
	badHost        = 403_002
	otherSite      = 403_003
	noRoute        = 404_001
	notFound       = 404_002
	noInstance     = 404_003
	wrongMethod    = 405_001
	conflict       = 409_001
	tooLarge       = 413_001
	notJSON        = 415_001
	tooManyTries   = 429_001
	failed         = 500_001
	noAnswer       = 503_001 // of the cluster
	noProvider     = 503_002 // the identity provider does not answer
	codesPerStatus = 1000
)

func problemOf(kind int, format string, args ...any) *problem {
	return &problem{kind / codesPerStatus, fmt.Sprintf("DMS.%08d", kind), fmt.Sprintf(format, args...)}
}

// answerProblem writes an error as the API has them.
func answerProblem(w http.ResponseWriter, p *problem) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(p.status)
	_ = json.NewEncoder(w).Encode(p) // the client went away
}

// explain returns an error as the API answers it.
func explain(err error) *problem {
	var p *problem
	var cluster *ClusterError
	var code *kerr.Error
	var dial *net.OpError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &cluster):
		return cluster.problem()
	case isNotFound(err):
		return problemOf(notFound, "%v", err)
	case errors.As(err, new(*alarm.WrongRuleError)), errors.Is(err, receiver.ErrWrong):
		return problemOf(badValue, "%v", err)
	case isConflict(err):
		return problemOf(conflict, "%v", err)
	case errors.As(err, &code) && !code.Retriable, isRefusal(err):
		return problemOf(refused, "%v", err)
	case errors.As(err, &code), errors.As(err, &dial), errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*admin.BehindError)):
		return problemOf(noAnswer, "%v", err)
	}
	return problemOf(failed, "%v", err)
}

func isNotFound(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.ResourceNotFound) ||
		errors.As(err, new(*admin.UnknownUserError)) || errors.As(err, new(*admin.NoTopicsError)) || errors.As(err, new(*admin.NoQuotaError)) ||
		errors.Is(err, task.ErrUnknown) || errors.As(err, new(*alarm.UnknownRuleError)) || errors.Is(err, receiver.ErrUnknown)
}

func isConflict(err error) bool {
	return errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.DuplicateResource) ||
		errors.As(err, new(*admin.UserExistsError)) || errors.As(err, new(*admin.ActiveGroupError)) || errors.As(err, new(*admin.AccessError)) ||
		errors.Is(err, task.ErrRunning) || errors.As(err, new(*alarm.RuleExistsError)) || errors.As(err, new(*alarm.WrittenRuleError)) ||
		errors.As(err, new(*alarm.RuleFilesError)) || errors.Is(err, receiver.ErrConflict) || errors.As(err, new(UploadError))
}

// isRefusal reports whether the request asks for what the cluster cannot do.
func isRefusal(err error) bool {
	for _, kind := range []any{
		new(*admin.PlanError), new(*admin.NotInSyncError), new(*admin.NotInServiceError), new(*admin.NotBalancedError), new(*admin.NoOffsetsError), new(*admin.UnknownSettingError),
	} {
		if errors.As(err, kind) {
			return true
		}
	}
	return errors.Is(err, admin.ErrNoPosition)
}

// outOfRange says which numbers a value may have.
func outOfRange(name string, value, least, most int64) *problem {
	return problemOf(badValue, "%s is %d: want %d to %d", name, value, least, most)
}

// oneOf returns a problem unless a value is one of those that are wanted.
func oneOf(name, value string, want ...string) error {
	for _, w := range want {
		if value == w {
			return nil
		}
	}
	return problemOf(badValue, "%s is %q: want one of %s", name, value, strings.Join(want, ", "))
}
