package join

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// Init lets the node at HOST[:PORT] create the cluster of the nodes that were started with the same join secret. It
// returns when that node is a member. created is false if the cluster already existed.
func Init(ctx context.Context, node, secret string) (id [16]byte, created bool, err error) {
	node = address.WithPort(node)
	if err := cluster.CheckAddress("the address", node); err != nil {
		return id, false, err
	}
	known, err := ReadSecret(secret)
	if err != nil {
		return id, false, err
	}
	return requestInit(ctx, node, newCensus(known, nil))
}

// repeatInit asks a node to create the cluster, until it exists.
func (a *applicant) repeatInit(ctx context.Context, log *slog.Logger) {
	logged := make(map[string]bool)
	for {
		begun := time.Now()
		err := a.initFirst(ctx)
		// While DNS gives them different answers, nodes choose founders that refuse each other. A random pause in
		// proportion to the attempt separates them.
		if !task.Sleep(ctx, joinRetry+rand.N(joinRetry+min(4*time.Since(begun), queryTime))) {
			return
		}
		if err != nil && !logged[err.Error()] && len(logged) < maxLogged {
			logged[err.Error()] = true
			log.Info("this node waits for the others", "err", err)
		}
	}
}

// maxLogged limits the different reasons that a waiting node logs and remembers.
const maxLogged = 256

// findFounder returns the applicant with the lowest id at the first entry of the list that has one which may create the
// cluster. All nodes thus ask the same one.
func (a *applicant) findFounder(ctx context.Context) (first reply) {
	for _, entry := range a.list.Entries {
		replies := a.census.ask(ctx, entry)
		first = replies[0]
		for _, r := range replies {
			if r.err == nil && (first.err != nil || bytes.Compare(r.answer.Applicant, first.answer.Applicant) < 0) {
				first = r
			}
		}
		if !bytes.HasPrefix(first.answer.GetApplicant(), []byte{learnerMark}) {
			break
		}
	}
	return first
}

// initFirst sends one request to the founder.
func (a *applicant) initFirst(ctx context.Context) error {
	first := a.findFounder(ctx)
	if first.err != nil || first.isMember() {
		return first.err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*AttemptTimeout)
	defer cancel()
	request := &joinpb.JoinRequest{Version: firstVersion, Purpose: joinpb.JoinRequest_PURPOSE_INIT}
	var answer *joinpb.JoinAnswer
	var err error
	if bytes.Equal(first.answer.Applicant, a.id[:]) {
		answer = a.answer(ctx, request, nil)
	} else {
		answer, err = a.census.send(ctx, first.from, request)
	}
	if err == nil && answer.Error != "" {
		return errors.New(answer.Error)
	}
	return err
}

func requestInit(ctx context.Context, node string, c census) (id [16]byte, created bool, _ error) {
	var founding []byte // the applicant that creates the cluster
	for begun := time.Now(); ; {
		request := &joinpb.JoinRequest{Version: firstVersion, Purpose: joinpb.JoinRequest_PURPOSE_INIT}
		created = founding != nil
		if created { // the name may lead to another applicant next time
			request.Purpose = joinpb.JoinRequest_PURPOSE_QUERY
		}
		answer, err := c.send(ctx, node, request)
		switch {
		case errors.Is(err, transport.ErrRefused) && time.Since(begun) < queryTime: // its process may be starting
		case err != nil && !created && !errors.Is(err, transport.ErrLost):
			return id, false, err
		case err != nil: // the node may be starting as a member
		case answer.Error != "":
			return id, false, errors.New(answer.Error)
		case len(answer.Cluster) == len(id):
			return [16]byte(answer.Cluster), created, nil
		case answer.Founding:
			founding = answer.Applicant
		case bytes.Equal(answer.Applicant, founding): // it worked on another request, which has failed
			founding = nil
		}
		if !task.Sleep(ctx, joinRetry) {
			return id, created, errors.Join(fmt.Errorf("%s does not answer as a member yet: see its log", node), err)
		}
	}
}
