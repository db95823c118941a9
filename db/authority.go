package db

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// The cluster's authority is replaced in two steps. Each step is an entry of the log. docs/internals.md describes the
// protocol and its reasons.
//
// Begin: the leader creates the successor's key, stores it, and sends it to the other voters. After a majority of the
// voters has stored the key, the leader proposes the successor's certificate. When a node applies that entry, it trusts
// both authorities and renews its certificate with the new one. A voter without the key requests it from the others.
//
// Finish: when a node applies this entry, it no longer trusts the old authority, and voters delete its key.
//
// An attempt that fails before its entry leaves keys on voters that belong to no certificate. They are harmless, and
// their number is limited.

const (
	// keyOfferTimeout limits the time in which a voter has to store a key.
	keyOfferTimeout = 2 * time.Second
	// rotationTimeout limits the wait for members after a change of the authorities.
	rotationTimeout = 5 * time.Second
)

// authorities returns the authorities that this node trusts. These are the ones in the database, unless the node's
// files contain a newer one. They do after a join, and after a member has renewed the certificate of a node that was
// stopped.
func (n *Node) authorities() (identity.Authorities, error) {
	known := n.identity.Load().Authorities
	if n.engine == nil {
		return known, nil
	}
	list := n.engine.Authorities()
	if len(list) == 0 || list[0].Number < known.Newest() {
		return known, nil
	}
	var certificates [][]byte
	for _, a := range list {
		certificates = append(certificates, a.Certificate)
	}
	if bridge := list[0].Bridge; len(bridge) > 0 {
		certificates = append(certificates, bridge)
	}
	known, err := identity.ParseAuthorities(certificates)
	if err != nil {
		return known, fmt.Errorf("reading the authorities in the database: %w", err)
	}
	return known, nil
}

// signer returns the newest trusted authority whose key this node has.
func (n *Node) signer() (*identity.Authority, error) {
	known, err := n.authorities()
	if err != nil {
		return nil, err
	}
	authority := n.keys.Load().Authority(known)
	if authority == nil {
		return nil, n.missingKeyError()
	}
	authority.NodeValidity = n.config.CertificateLifetime
	return authority, nil
}

// newestSigner returns the signer if it is the newest authority, because certificates of an older one become invalid
// when the rotation finishes.
func (n *Node) newestSigner() (*identity.Authority, error) {
	authority, err := n.signer()
	if err != nil {
		return nil, err
	}
	known, err := n.authorities()
	if err != nil {
		return nil, err
	}
	if identity.Number(authority.Certificate) != known.Newest() {
		return nil, fmt.Errorf("node %d does not have the key of authority %d yet", n.self.Node, known.Newest())
	}
	return authority, nil
}

// updateKeys changes the keys of authorities on this node durably.
func (n *Node) updateKeys(change func(identity.Keys) (identity.Keys, error)) error {
	n.keeping.Lock()
	defer n.keeping.Unlock()
	before := *n.keys.Load()
	after, err := change(before)
	if err != nil || after.Len() == before.Len() {
		return err
	}
	if err := after.Save(n.dir.File("tls")); err != nil {
		return fmt.Errorf("saving the authority's key: %w", err)
	}
	n.keys.Store(&after)
	return nil
}

// storeKey is the OnKey callback of the transport. It returns after the key is durable.
func (n *Node) storeKey(from raft.ID, der []byte) error {
	if !n.replica.Status().Configuration.Voter(from) {
		return fmt.Errorf("node %d is not a voter according to node %d", from, n.self.Node)
	}
	err := n.updateKeys(func(keys identity.Keys) (identity.Keys, error) { return keys.With(der) })
	n.wakeRenewal()
	return err
}

// sendKey sends the key of the newest authority to a node.
func (n *Node) sendKey(ctx context.Context, id raft.ID) *fault.Error {
	authority, err := n.newestSigner()
	if err != nil {
		return fault.Protocol("%v", err)
	}
	if err := n.endpoint.OfferKey(ctx, id, authority.KeyDER()); err != nil {
		return fault.Busy(fmt.Sprintf("sending the authority's key to node %d: %v", id, err))
	}
	return nil
}

// authorityKey implements the verb by which a voter requests the key of the newest authority after it missed a
// rotation. The key is sent as an offer and not in the result.
func (s *session) authorityKey(ctx context.Context, _ raft.Term, _ []string) (*table, *fault.Error) {
	if !s.account.own || !s.node.replica.Status().Configuration.Voter(s.peer) {
		return nil, fault.Denied("only voters receive the authority's key, and node %d is not a voter", s.peer)
	}
	return &table{}, s.node.sendKey(ctx, s.peer)
}

// fetchMissingKey requests the key of the newest authority from the other voters if this node is a voter and does not
// have it.
func (n *Node) fetchMissingKey(ctx context.Context) error {
	if _, err := n.newestSigner(); err == nil || !n.replica.Status().Configuration.Voter(n.self.Node) {
		return nil
	}
	failed := n.missingKeyError()
	for _, id := range n.replica.Status().Configuration.Voters {
		if id == n.self.Node || !n.endpoint.Connected(id) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, n.cluster.AnswerTimeout(keyOfferTimeout))
		_, refused := n.cluster.Ask(bounded, id, "authority_key")
		cancel()
		if refused == nil {
			return nil
		}
		failed = refused
	}
	return failed
}

// rotate implements the verb that replaces the cluster's authority. Its arguments are "begin REQUEST" or "finish
// [force]". REQUEST identifies the rotation by 16 bytes in hexadecimal digits. A repeated request only waits for the
// members.
func (s *session) rotate(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	var failed *fault.Error
	switch request, err := hex.DecodeString(args[len(args)-1]); {
	case args[0] == "begin" && err == nil && len(request) == command.RequestBytes:
		failed = s.node.beginRotation(ctx, term, request)
	case args[0] == "finish" && (len(args) == 1 || args[1] == "force"):
		failed = s.node.finishRotation(ctx, term, len(args) == 2)
	default:
		failed = fault.Protocol("the arguments of rotate are begin and %d hexadecimal digits, or finish, or finish force", 2*command.RequestBytes)
	}
	if failed != nil {
		return nil, failed
	}
	return s.node.awaitAuthorities(ctx), nil
}

// beginRotation creates the successor of the cluster's authority.
func (n *Node) beginRotation(ctx context.Context, term raft.Term, request []byte) *fault.Error {
	list := n.engine.Authorities()
	switch {
	case len(list) == 0:
		return fault.Busy("the cluster has no authority yet: retry in a moment")
	case string(list[0].Request) == string(request):
		return nil
	case len(list) > 1:
		return fault.Protocol("%v", engine.ErrRotating)
	}
	authority, err := n.newestSigner()
	if err != nil {
		return fault.Busy(err.Error())
	}
	next, trusted, err := authority.Successor()
	if err != nil {
		return fault.Protocol("creating the new authority: %v", err)
	}
	if err := n.updateKeys(func(keys identity.Keys) (identity.Keys, error) { return keys.With(next.KeyDER()) }); err != nil {
		return fault.Busy(err.Error())
	}
	if failed := n.offerKey(ctx, next); failed != nil {
		return failed
	}
	n.log.Info("replacing the cluster's authority", "node", n.self.Node, "authority", trusted.Newest())
	return n.store.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_TrustAuthority{TrustAuthority: &commandpb.TrustAuthority{
		Authority: &commandpb.Authority{Number: trusted.Newest(), Certificate: next.Certificate.Raw, Bridge: trusted.Bridge.Raw, Request: request}}}})
}

// offerKey sends the key of an authority that is not in use yet to the other voters. It fails unless a majority of the
// voters has stored the key, so that every quorum contains a voter that can send it to others.
func (n *Node) offerKey(ctx context.Context, authority *identity.Authority) *fault.Error {
	ctx, cancel := context.WithTimeout(ctx, n.cluster.AnswerTimeout(keyOfferTimeout))
	defer cancel()
	configuration := n.replica.Status().Configuration
	if configuration.Joint() {
		return fault.Busy("the voters are being changed")
	}
	errs := task.InParallel(configuration.Voters, func(id raft.ID) error {
		if id == n.self.Node {
			return nil
		}
		return n.endpoint.OfferKey(ctx, id, authority.KeyDER())
	})
	stored := 0
	for _, err := range errs {
		if err == nil {
			stored++
		}
	}
	if stored <= len(errs)/2 {
		return fault.Busy(fmt.Sprintf("%d of %d voters have stored the key of the new authority: %v", stored, len(errs), errors.Join(errs...)))
	}
	return nil
}

// finishRotation proposes the entry that ends the trust in the old authority.
func (n *Node) finishRotation(ctx context.Context, term raft.Term, force bool) *fault.Error {
	list := n.engine.Authorities()
	if len(list) < 2 {
		return nil // finished, possibly by an earlier attempt of the same request
	}
	return n.store.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_RetireAuthority{RetireAuthority: &commandpb.RetireAuthority{
		Successor: list[0].Number, Force: force}}})
}

// awaitAuthorities waits until every connected member trusts the authorities that this node knows and presents a
// certificate of the newest one. It returns the state of each member.
func (n *Node) awaitAuthorities(ctx context.Context) *table {
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	rows := task.InParallel(n.cluster.Members(), func(m cluster.Member) []any { return []any{int64(m.ID), m.Name, n.awaitMember(ctx, m.ID)} })
	return &table{columns: []string{"id", "name", "state"}, rows: rows}
}

// settleAuthorities waits for the members while a rotation is in progress: a client whose credential belongs to the new
// authority accepts only nodes that present a certificate of that authority.
func (n *Node) settleAuthorities(ctx context.Context) {
	if len(n.engine.Authorities()) > 1 {
		n.awaitAuthorities(ctx)
	}
}

// awaitMember waits for one member, and returns its state. A member that replaces its certificate, and a leader that has
// just started, need a moment to connect.
func (n *Node) awaitMember(ctx context.Context, id raft.ID) string {
	for connected := time.Now(); ; {
		if id == n.self.Node || n.endpoint.Connected(id) {
			connected = time.Now()
		} else if time.Since(connected) > n.cluster.AnswerTimeout(progressTimeout) {
			return "unreachable: it will follow after it reconnects"
		}
		known, err := n.authorities()
		if err == nil && n.authoritiesOf(ctx, id) == known.String() {
			return "ready"
		}
		if !task.Sleep(ctx, cluster.PollInterval) {
			return "not ready: see its log"
		}
	}
}

// authoritiesOf returns the authorities that a member uses, or "" if they are unknown.
func (n *Node) authoritiesOf(ctx context.Context, id raft.ID) string {
	if id == n.self.Node {
		return *n.followed.Load()
	}
	rows, _ := n.cluster.Ask(ctx, id, "authority") // there are no rows after an error
	text, _ := cluster.OnlyValue[string](rows)
	return text
}

// authority implements the verb by which a member queries the authorities that this node uses.
func (s *session) authority(context.Context, raft.Term, []string) (*table, *fault.Error) {
	return &table{columns: []string{"authorities"}, rows: [][]any{{*s.node.followed.Load()}}}, nil
}

// removalAdvice returns the advice that is displayed after a member is removed: a node that had the authority's key can
// still sign certificates.
func (n *Node) removalAdvice(id raft.ID) *table {
	list := n.engine.Authorities()
	had := n.replica.Status().Configuration.Voter(id)
	for _, m := range n.engine.Members() {
		had = had || m.ID == id && len(list) > 0 && m.Voted > list[0].Entry
	}
	if !had {
		return &table{}
	}
	return &table{columns: []string{"advice"}, rows: [][]any{{fmt.Sprintf("node %d had the key that signs all certificates: "+
		"unless you are sure that nobody else can read its disk, replace the key with `rsqld ca rotate`", id)}}}
}
