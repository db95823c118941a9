package db

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// A node renews its certificate after two thirds of its lifetime, and when the cluster has a new authority. A node with
// the authority's key signs its own certificate; all voters have the key. Other nodes request a certificate from a
// member and prove their identity by their key. Therefore an expired certificate can be renewed too.

const (
	// certificateCheck is the interval at which a node checks the age of its certificate. One long timer would not
	// advance while the machine is suspended.
	certificateCheck = time.Minute
	// renewalRetry is the delay after a failed renewal.
	renewalRetry = time.Second
	// renewalTimeout limits the request to one member.
	renewalTimeout = 2 * time.Second
)

// maintainCertificate renews the node's certificate and applies changes of the cluster's authorities until the node
// closes.
func (n *Node) maintainCertificate(ctx context.Context) {
	logged := ""
	for {
		rest := renewalRetry
		err := n.followAuthorities(ctx)
		if err == nil {
			logged, rest = "", min(certificateCheck, max(time.Until(n.identity.Load().RenewAt()), time.Millisecond))
		} else if text := err.Error(); text != logged && ctx.Err() == nil {
			logged = text
			n.log.Warn("the node's certificate could not be renewed yet", "node", n.self.Node, "expires", n.identity.Load().Certificate.Leaf.NotAfter, "err", err)
		}
		if _, ended := task.Pause(ctx, rest, n.renewal); ended != nil {
			return
		}
	}
}

// Certificate returns the node's current certificate.
func (n *Node) Certificate() *tls.Certificate { return &n.identity.Load().Certificate }

// wakeRenewal makes maintainCertificate check immediately.
func (n *Node) wakeRenewal() {
	select {
	case n.renewal <- struct{}{}:
	default:
	}
}

// noticeAuthorities calls wakeRenewal if the cluster's authorities differ from seen. It returns the current ones.
func (n *Node) noticeAuthorities(seen []engine.Authority) []engine.Authority {
	list := n.engine.Authorities()
	if !slices.EqualFunc(seen, list, func(a, b engine.Authority) bool { return a.Number == b.Number }) {
		n.wakeRenewal()
	}
	return list
}

// followAuthorities makes the node trust the cluster's authorities, and renews its certificate if it is due or not
// signed by the newest authority. Then it deletes keys that are no longer needed.
func (n *Node) followAuthorities(ctx context.Context) error {
	known, err := n.authorities()
	if err != nil {
		return err
	}
	if current := n.identity.Load(); !current.Authorities.Equal(known) {
		if err := n.setIdentity(current.Trusting(known)); err != nil {
			return err
		}
	}
	missing := n.fetchMissingKey(ctx)
	if current := n.identity.Load(); identity.Number(current.CA) < known.Newest() || current.RenewalDue(time.Now()) {
		if err := n.renewCertificate(ctx, known); err != nil {
			return errors.Join(err, missing)
		}
	}
	if missing != nil {
		return missing
	}
	if err := n.updateKeys(func(keys identity.Keys) (identity.Keys, error) { return keys.Since(known.Trusted[0]), nil }); err != nil {
		return err
	}
	if err := n.renewFiles(known); err != nil {
		return err
	}
	text := known.String()
	n.followed.Store(&text)
	return nil
}

// setIdentity stores id durably and uses it for new connections.
func (n *Node) setIdentity(id *identity.Identity) error {
	if err := id.Save(n.dir.File("tls")); err != nil {
		return fmt.Errorf("saving the node's certificate: %w", err)
	}
	n.identity.Store(id)
	if n.endpoint != nil {
		n.endpoint.SetIdentity(id)
	}
	return nil
}

// renewCertificate replaces the node's certificate and keeps its key.
func (n *Node) renewCertificate(ctx context.Context, known identity.Authorities) error {
	current := n.identity.Load()
	var renewed *identity.Identity
	signer, err := n.newestSigner()
	if err == nil {
		renewed, err = signer.Renew(current)
	} else {
		renewed, err = n.requestCertificate(ctx, current, known.Newest())
	}
	if err != nil {
		return err
	}
	return n.installCertificate(renewed)
}

// installCertificate verifies the lifetime of a new certificate and makes it the node's.
func (n *Node) installCertificate(renewed *identity.Identity) error {
	leaf := renewed.Certificate.Leaf
	if renewed.RenewalDue(time.Now()) {
		return fmt.Errorf("the new certificate lasts from %v to %v: one of the clocks is wrong", leaf.NotBefore, leaf.NotAfter)
	}
	if err := n.setIdentity(renewed); err != nil {
		return err
	}
	n.log.Info("the node's certificate was renewed", "node", n.self.Node, "authority", identity.Number(renewed.CA), "expires", leaf.NotAfter)
	return nil
}

// requestCertificate requests a new certificate from the members and the addresses of --join, one after another. It
// ignores a certificate that an older authority than newest has signed, because the member that sent it is behind.
func (n *Node) requestCertificate(ctx context.Context, current *identity.Identity, newest uint64) (*identity.Identity, error) {
	request, err := current.Request()
	if err != nil {
		return nil, err
	}
	failed := errors.New("no member is known")
	for _, target := range n.renewalTargets() {
		bounded, cancel := context.WithTimeout(ctx, n.cluster.AnswerTimeout(renewalTimeout))
		answer, err := transport.Renew(bounded, target, current, request, transport.DialOptions{Socket: n.config.DialSocket})
		cancel()
		if err == nil && answer.Error != "" {
			err = fmt.Errorf("%s refused the renewal: %s", target, answer.Error)
		}
		var renewed *identity.Identity
		if err == nil {
			renewed, err = current.Renewed(request, answer.Certificate, answer.Ca)
		}
		if err == nil && identity.Number(renewed.CA) < newest {
			err = fmt.Errorf("%s does not know authority %d yet", target, newest)
		}
		if err == nil {
			return renewed, nil
		}
		failed = err
	}
	return nil, failed
}

// renewalTargets returns the addresses of the nodes that may renew the node's certificate.
func (n *Node) renewalTargets() []string {
	var targets []string
	for _, m := range n.cluster.Members() {
		if m.ID != n.self.Node {
			targets = append(targets, n.peers.AddressOf(m))
		}
	}
	for _, m := range n.self.Members {
		targets = append(targets, m.Address)
	}
	targets = append(targets, n.config.Join...)
	slices.Sort(targets)
	return slices.DeleteFunc(slices.Compact(targets), func(target string) bool { return target == n.address })
}

// renewFor answers a member that requests a new certificate. The request is signed by the member's key, and the
// certificate is useless without that key. No leader is required: a member whose removal this node has not applied yet
// gets no rights that it did not have.
func (n *Node) renewFor(request *joinpb.JoinRequest) *joinpb.JoinAnswer {
	key, err := identity.CSRKey(request.Csr)
	if err != nil {
		return &joinpb.JoinAnswer{Error: err.Error()}
	}
	node := raft.ID(request.Renew)
	known, err := n.authorities()
	if err != nil {
		return &joinpb.JoinAnswer{Error: err.Error(), Retry: true}
	}
	if node == 0 || n.cluster.MemberWithKey(key) != node {
		return &joinpb.JoinAnswer{Error: fmt.Sprintf("node %d is not a member with this key: a removed node can only join again as a new one, with an empty data directory", request.Renew)}
	}
	authority, err := n.signer()
	if err != nil {
		return &joinpb.JoinAnswer{Error: fmt.Sprintf("%v: request it from a voter", err), Retry: true}
	}
	certificate, err := authority.SignNode(request.Csr, node)
	if err != nil {
		return &joinpb.JoinAnswer{Error: fmt.Sprintf("signing the certificate: %v", err)}
	}
	n.log.Info("signed a new certificate for a member", "node", n.self.Node, "peer", node)
	return &joinpb.JoinAnswer{Node: request.Renew, Cluster: n.clusterID[:], Certificate: certificate, Ca: known.DER()}
}

// certificateText returns a warning if less than a third of the lifetime of the node's certificate is left, because its
// renewal has then failed. Otherwise it returns "".
func (n *Node) certificateText() string {
	id := n.identity.Load()
	if now := time.Now(); id.RenewalDue(now) {
		if left := id.Left(now); left > 0 {
			return fmt.Sprintf("the certificate of this node expires in %s and could not be renewed: see its log", days(left))
		}
		return "the certificate of this node has expired and could not be renewed: see its log"
	}
	return ""
}

// days returns d in days, or exactly if it is less than two days.
func days(d time.Duration) string {
	if d < 48*time.Hour {
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}
