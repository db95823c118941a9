package access

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/transport"
)

// auditor returns a Checker of node 1, and a function that returns its new log lines without their time.
func auditor() (*Checker, func() string) {
	var text strings.Builder
	withoutTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	log := slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
	return New(Config{Log: log, Self: datadir.Node{Node: 1}}), func() string {
		defer text.Reset()
		return strings.TrimSpace(text.String())
	}
}

func TestAuditLine(t *testing.T) {
	ch, logged := auditor()
	expect := func(want string) {
		t.Helper()
		if got := logged(); got != want {
			t.Errorf("\n got %s\nwant %s", got, want)
		}
	}
	ch.Audit(&Account{Name: "ann"}, "h:1", "default", "set", "sql.max_rows", 7, nil)
	expect("level=INFO msg=done audit=set user=ann credential=certificate address=h:1 node=1 subject=sql.max_rows index=7")
	ch.Audit(&Account{Name: "ann", Fixed: admin}, "local", "shop", "dump", "", 0, nil)
	expect("level=INFO msg=done audit=dump user=ann credential=key address=local node=1 database=shop")
	ch.Audit(&Account{Name: "n2", Fixed: admin, Own: true}, "h:1", "", "remove", "", 0, nil)
	expect("level=INFO msg=done audit=remove user=n2 credential=node address=h:1 node=1")
	ch.AuditLogin(&Account{Token: [32]byte{0xab, 1, 2, 3, 4, 5}}, "h:1", errors.New("no"))
	expect(`level=WARN msg=refused audit=login user="the token" credential="token ab010203" address=h:1 node=1 err=no`)

	ch.Audit(&Account{Name: "ann"}, "h:1", "", "schema", strings.Repeat("x\n", 1<<20), 0, nil)
	if got := logged(); len(got) > 10_000 || strings.Contains(got, "\n") {
		t.Errorf("a long subject makes the line %.200q of %d bytes", got, len(got))
	}
}

// A login is logged once per hour for each user, credential and host. Guessing does not flood the log.
func TestLoginsAreLoggedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ch, logged := auditor()
		ann, bob, token := Account{Name: "ann"}, Account{Name: "bob"}, Account{Name: "ann", Token: [32]byte{1}}
		limited := fmt.Errorf("%w (%w)", errRevoked, transport.ErrFailedLogins)
		for _, step := range []struct {
			name    string
			after   time.Duration
			account Account
			remote  string
			why     error
			want    bool
		}{
			{"the first", 0, ann, "a:1", nil, true},
			{"another port", 0, ann, "a:2", nil, false},
			{"another host", 0, ann, "b:1", nil, true},
			{"no port", 0, ann, "local", nil, true},
			{"another user", 0, bob, "a:1", nil, true},
			{"another credential", 0, token, "a:1", nil, true},
			{"within the hour", time.Hour - 1, ann, "a:1", nil, false},
			{"after the hour", 1, ann, "a:1", nil, true},
			{"a refusal", 0, ann, "a:1", errRevoked, true},
			{"its repetition", time.Second, ann, "a:1", errRevoked, false},
			{"a later repetition", refusedInterval, ann, "a:1", errRevoked, true},
			{"too many failures", 0, token, "a:1", limited, true},
			{"another guess of that host", 0, bob, "a:1", limited, false},
		} {
			time.Sleep(step.after)
			ch.AuditLogin(&step.account, step.remote, step.why)
			if got := logged(); (got != "") != step.want {
				t.Errorf("%s: logged %q", step.name, got)
			}
		}
	})
}

func TestLoginsAreBounded(t *testing.T) {
	var l logins
	for i := range 2 * maxLogins {
		if !l.shouldLog(login{host: fmt.Sprint(i)}, time.Time{}) || len(l.seen) > maxLogins {
			t.Fatalf("host %d is not logged, or %d are remembered", i, len(l.seen))
		}
	}
}
