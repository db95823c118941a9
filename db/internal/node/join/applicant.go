package join

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/client"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// An applicant is a process with a join secret and an empty data directory. All nodes of a cluster can be started in this
// way, with the same secret and the same list of addresses, before the cluster exists. An applicant repeatedly asks the
// addresses to admit it. It creates a cluster only on request (Init), and only if all other addresses answer that they do
// not belong to one. Therefore a node that has lost its disk joins the existing cluster again.
//
// Two applicants cannot create clusters at the same time: each first sets founding and then asks the others, so at least
// one of them learns of the other.
type applicant struct {
	joiner   *Joiner
	id       [16]byte // detects that an address is that of this process
	founding atomic.Bool
	found    chan struct{} // closed when the applicant must create the cluster
}

// queryTime limits the request to one address. A distant node needs a few round trips.
const queryTime = 3 * time.Second

// apply waits until the node is admitted to the cluster or has created it. It answers other applicants and Init on conn.
func (j *Joiner) apply(ctx context.Context, conn net.PacketConn) error {
	a := &applicant{joiner: j, found: make(chan struct{})}
	rand.Read(a.id[:])
	endpoint, err := a.listen(conn)
	if err != nil {
		return err
	}
	var initing sync.WaitGroup
	defer initing.Wait()
	joining, stop := context.WithCancel(ctx)
	defer stop()
	if j.init {
		initing.Go(func() { j.repeatInit(joining) })
	}
	joined := make(chan error, 1)
	go func() { joined <- j.joinCluster(joining) }()
	select {
	case err = <-joined:
	case <-a.found:
		stop()
		if err = <-joined; err != nil && ctx.Err() == nil {
			err = j.foundCluster(j.address)
		}
	}
	return errors.Join(err, endpoint.Close())
}

// logWaiting explains how the cluster is created. It is called if no address of --join belongs to a member.
func (j *Joiner) logWaiting() {
	if j.init {
		return
	}
	command := "rsqld init " + j.address
	if strings.HasPrefix(j.joinSecret, "@") { // otherwise the environment contains the secret
		command += " --join-secret " + j.joinSecret
	}
	j.log.Info("this node waits for its cluster: if it does not exist yet, create it with the command init on one node", "command", command,
		"join", strings.Join(j.join, ","))
}

// listen answers join requests with a temporary certificate, which is not verified.
func (a *applicant) listen(conn net.PacketConn) (*transport.Endpoint, error) {
	authority, err := identity.NewAuthority(a.id)
	if err != nil {
		return nil, fmt.Errorf("creating a temporary certificate: %w", err)
	}
	id, err := authority.NewIdentity(founder)
	if err != nil {
		return nil, fmt.Errorf("creating a temporary certificate: %w", err)
	}
	endpoint, err := transport.Listen(transport.Config{Conn: conn, KeepConn: true, Identity: id, Executions: a.joiner.versions.Executions(),
		Incarnation: transport.Incarnation(a.joiner.clock()), Limits: a.joiner.limits, Logger: a.joiner.log,
		JoinSecret: a.joiner.secret, OnJoin: a.answer})
	if err != nil {
		return nil, fmt.Errorf("opening the endpoint: %w", err)
	}
	return endpoint, nil
}

// answer is the OnJoin callback of the transport.
func (a *applicant) answer(ctx context.Context, request *joinpb.JoinRequest, _ []byte) *joinpb.JoinAnswer {
	answer := &joinpb.JoinAnswer{Applicant: a.id[:]}
	switch request.Purpose {
	case joinpb.JoinRequest_PURPOSE_QUERY:
	case joinpb.JoinRequest_PURPOSE_INIT:
		cluster, err := a.init(ctx)
		answer.Cluster = cluster
		if err != nil {
			answer.Error = err.Error()
		}
	default:
		answer.Error, answer.Retry = "that node does not belong to a cluster yet", true
	}
	answer.Founding = a.founding.Load()
	return answer
}

// init decides to create the cluster, unless it already exists. Then it returns the cluster's ID.
func (a *applicant) init(ctx context.Context) (cluster []byte, err error) {
	if a.founding.Swap(true) {
		return nil, nil // another request is in progress
	}
	if cluster, err = a.findCluster(ctx); cluster != nil || err != nil {
		a.founding.Store(false)
		return cluster, err
	}
	// Creating the cluster closes the endpoint, which could lose the answer. This runs once, because founding stays true.
	context.AfterFunc(ctx, func() { close(a.found) })
	return nil, nil
}

// findCluster returns the ID of the cluster to which an address of --join belongs, or nil if none does. It returns an
// error if that is not certain.
func (a *applicant) findCluster(ctx context.Context) (cluster []byte, err error) {
	addresses := a.joiner.join
	answers, errs := make([]*joinpb.JoinAnswer, len(addresses)), make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { answers[i], errs[i] = a.query(ctx, address) })
	}
	asking.Wait()
	for _, answer := range answers {
		if answer != nil && len(answer.Applicant) == 0 {
			return answer.Cluster, nil
		}
	}
	for i, answer := range answers {
		switch {
		case errs[i] != nil:
			return nil, fmt.Errorf("the cluster was not created: all nodes of --join must run, because one of them may already belong to a cluster: %w", errs[i])
		case answer.Founding && string(answer.Applicant) != string(a.id[:]):
			return nil, fmt.Errorf("the cluster was not created: %s received the same request; repeat it at one of the two nodes", addresses[i])
		}
	}
	return nil, nil
}

func (a *applicant) query(ctx context.Context, address string) (*joinpb.JoinAnswer, error) {
	if address == a.joiner.address {
		return &joinpb.JoinAnswer{Applicant: a.id[:]}, nil
	}
	ctx, cancel := client.WithTimeout(ctx, queryTime)
	defer cancel()
	for {
		answer, err := transport.Ask(ctx, address, a.joiner.secret, &joinpb.JoinRequest{Version: Version, Purpose: joinpb.JoinRequest_PURPOSE_QUERY},
			transport.DialOptions{Socket: a.joiner.dialSocket})
		if errors.Is(err, transport.ErrRefused) && task.Sleep(ctx, joinRetry) {
			continue // a node refuses connections for a moment when it becomes a member
		}
		if err == nil && answer.Error != "" {
			err = fmt.Errorf("%s answers: %s", address, answer.Error)
		}
		return answer, err
	}
}
