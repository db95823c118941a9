package member

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/join"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// ServeJoin is the OnJoin callback of the transport. Any node accepts a join request, and the leader decides it,
// because it has the newest tokens, the authority's key, and the log. exporter binds the proof of the token to the TLS
// connection of the joining node.
func (mg *Manager) ServeJoin(ctx context.Context, request *joinpb.JoinRequest, exporter []byte) *joinpb.JoinAnswer {
	switch {
	case request.Purpose != joinpb.JoinRequest_PURPOSE_JOIN: // the cluster exists
		return &joinpb.JoinAnswer{Cluster: mg.clusterID[:]}
	case request.Renew != 0:
		return mg.trust.RenewFor(request)
	}
	encoded, err := proto.Marshal(request)
	if err != nil {
		return &joinpb.JoinAnswer{Error: fmt.Sprintf("encoding the request: %v", err)}
	}
	var answer *joinpb.JoinAnswer
	failed := mg.cluster.AtLeader(ctx, func(leader raft.ID, term raft.Term) *fault.Error {
		if leader == mg.self.Node {
			if failed := mg.cluster.CatchUp(ctx); failed != nil {
				return failed
			}
			var refused *fault.Error
			answer, refused = mg.Admit(ctx, term, request, exporter)
			return refused
		}
		admission, refused := cluster.QueryOne[cluster.Admission](ctx, mg.cluster, leader, "admit",
			string(encoded), string(exporter))
		if refused != nil {
			return refused
		}
		answer = new(joinpb.JoinAnswer)
		if err := proto.Unmarshal(admission.Answer, answer); err != nil {
			return fault.Protocol("node %d sent an invalid answer to a join request: %v", leader, err)
		}
		return nil
	})
	if failed != nil {
		answer = &joinpb.JoinAnswer{Error: failed.Error(), Retry: joinAgain(failed)}
	}
	if answer.Error != "" && !answer.Retry {
		mg.log.Info("refused a join", watch.Hidden,
			"node", mg.self.Node, "address", fault.ValidText(request.Address, fault.MaxLogged),
			"name", fault.ValidText(request.Name, fault.MaxLogged), "err", answer.Error)
	}
	return answer
}

// joinAgain reports whether a joining node may repeat its request after an error. It may unless the cluster has refused
// the request, even if it may have been admitted: the same key is admitted only once.
func joinAgain(failed *fault.Error) bool {
	switch failed.Class {
	case sqlpb.Class_CLASS_DENIED, sqlpb.Class_CLASS_PROTOCOL, sqlpb.Class_CLASS_TOO_LARGE, sqlpb.Class_CLASS_SQL:
		return false
	}
	return true
}

// Admit decides a join request on the leader. It verifies the proof, proposes the entry that admits the node, adds the
// node as a learner, and signs its certificate. It may be repeated, because UseToken is idempotent for the same key.
func (mg *Manager) Admit(ctx context.Context, term raft.Term, request *joinpb.JoinRequest, exporter []byte) (*joinpb.JoinAnswer, *fault.Error) {
	refuse := func(format string, args ...any) (*joinpb.JoinAnswer, *fault.Error) {
		return &joinpb.JoinAnswer{Error: fmt.Sprintf(format, args...)}, nil
	}
	if err := mg.checkRequest(request); err != nil {
		return refuse("%v", err)
	}
	authority, err := mg.trust.Signer()
	if err != nil {
		return refuse("%v", err)
	}
	key, err := identity.CSRKey(request.Csr)
	if err != nil {
		return refuse("%v", err)
	}
	if err := mg.checkProof(request, exporter, key); err != nil {
		return refuse("%v", err)
	}
	if mg.wouldVoteWithoutArchive(request) {
		return refuse("the leader has an archive, and nothing would be archived while this node leads: " +
			"start it with the --archive of the other voters, or with --learner")
	}
	if id := mg.occupant(request.Address); id != 0 && mg.cluster.MemberWithKey(key) == 0 {
		return &joinpb.JoinAnswer{Retry: true, Error: fmt.Sprintf("node %d has the address %s and is still connected: "+
			"unless this node replaces it, correct --advertise or --listen", id, request.Address)}, nil
	}
	if failed := mg.admitting.Take(ctx); failed != nil {
		return nil, failed
	}
	defer mg.admitting.Release()
	joiner := mg.cluster.MemberWithKey(key)
	ctx = store.ForOperator(ctx) // the proof shows that an operator wants this node
	if joiner == 0 {
		if refusal, failed := mg.vacate(ctx, term, request); refusal != nil || failed != nil {
			return refusal, failed
		}
	}
	if failed := mg.makeRoom(ctx, joiner); failed != nil {
		return nil, failed
	}
	result, failed := mg.stores.Propose(ctx, term, &commandpb.Command{Body: &commandpb.Command_UseToken{UseToken: &commandpb.UseToken{
		Id: request.TokenId, DefaultName: request.DefaultName,
		Member: &commandpb.Member{Name: mg.nameFor(request), Address: request.Address, Learner: request.Learner, PublicKey: key},
	}}})
	if failed != nil {
		return nil, failed
	}
	if result.Err != nil {
		return refuse("%v", result.Err)
	}
	if failed := mg.addLearner(ctx, term, result.Node); failed != nil {
		return nil, failed
	}
	trusted, err := mg.trust.Authorities()
	if err != nil {
		return refuse("%v", err)
	}
	certificate, err := authority.SignNode(request.Csr, result.Node)
	if err != nil {
		return refuse("signing the certificate: %v", err)
	}
	keyHash := sha256.Sum256(key)
	mg.log.Info("admitted a node", "peer", result.Node, "address", request.Address, "learner", request.Learner,
		"key", hex.EncodeToString(keyHash[:8]))
	gap := mg.self.Gap
	return &joinpb.JoinAnswer{
		Node: uint64(result.Node), Cluster: mg.clusterID[:], Certificate: certificate, Ca: trusted.DER(),
		Members: mg.joinMembers(), Epoch: mg.self.Epoch.String(),
		KeptTerm: uint64(gap.Kept.Term), KeptIndex: uint64(gap.Kept.Index), GapEnd: uint64(gap.End),
	}, nil
}

// checkRequest returns an error if a request cannot be accepted from any node.
func (mg *Manager) checkRequest(request *joinpb.JoinRequest) error {
	if request.Version > join.Version {
		return fmt.Errorf("the joining node uses version %d of the join protocol, but this cluster supports version %d: use an older rsqld", request.Version, join.Version)
	}
	inUse := mg.upgrader.ExecutionInUse()
	if cluster.ComputesDifferently(request.Executions, inUse) {
		return fmt.Errorf("the joining node computes execution version %d differently from this cluster, which "+
			"runs on %s/%s: %s", inUse.Version, runtime.GOOS, runtime.GOARCH, model.PlatformAdvice(inUse.Version))
	}
	if !slices.ContainsFunc(request.Executions, func(x *sqlpb.Execution) bool { return proto.Equal(x, inUse) }) {
		return fmt.Errorf("the joining node cannot execute version %d, which this cluster uses: "+
			"run the rsqld of the other nodes, on their platform (%s/%s)", inUse.Version, runtime.GOOS, runtime.GOARCH)
	}
	if !slices.ContainsFunc(request.Executions, func(x *sqlpb.Execution) bool { return x.Version >= model.ServedVersion }) {
		return errors.New("the joining node runs a release that is too old: run the rsqld of the other nodes")
	}
	if err := cluster.CheckAddress("the joiner's address", request.Address); err != nil {
		return err
	}
	return cluster.CheckName(request.Name)
}

// checkProof verifies the proof of a token or of the join secret in a request. key is the public key of the joining node.
func (mg *Manager) checkProof(request *joinpb.JoinRequest, exporter, key []byte) error {
	if len(request.TokenId) == 0 {
		if !mg.secret.Verify(request, exporter) {
			return fmt.Errorf("node %d, which is the leader, was started without this join secret", mg.self.Node)
		}
		return nil
	}
	token, known := mg.tokenOf(request)
	if !known || !identity.VerifyProof(token.Key, request, exporter) {
		return model.ErrTokenUnknown
	}
	// A node that was admitted but did not receive the answer repeats its request. The token may have expired in the
	// meantime.
	if err := token.Ended(mg.clock.TokenTime()); err != nil && mg.cluster.MemberWithKey(key) == 0 {
		return err
	}
	return nil
}

// wouldVoteWithoutArchive reports whether a joining node lacks the archive that this leader has, and may become a
// voter. A node with a learner's token first asks to vote, and must get the refusal that makes it a learner.
func (mg *Manager) wouldVoteWithoutArchive(request *joinpb.JoinRequest) bool {
	token, _ := mg.tokenOf(request)
	return mg.hasArchive && request.LacksArchive && !request.Learner && !token.Learner
}

// tokenOf returns the join token that a request names.
func (mg *Manager) tokenOf(request *joinpb.JoinRequest) (_ system.Token, known bool) {
	var id [8]byte
	copy(id[:], request.TokenId) // with another length the proof fails
	return mg.engine.Token(id)
}

// isConnected reports whether a member is this node or has a connection with it.
func (mg *Manager) isConnected(id raft.ID) bool {
	return id == mg.self.Node || mg.endpoint.Connected(id)
}

func (mg *Manager) joinMembers() (members []*joinpb.Member) {
	for _, m := range mg.cluster.Members() {
		members = append(members, &joinpb.Member{Id: uint64(m.ID), Name: m.Name, Address: m.Address, Learner: m.Learner})
	}
	return members
}
