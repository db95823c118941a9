package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// Init lets the node at address (host:port) create the cluster of the nodes that were started with the same join
// secret. It returns when that node is a member. created is false if the cluster already existed.
func Init(ctx context.Context, address, secret string) (id [16]byte, created bool, err error) {
	if err := cluster.CheckAddress("the address", address); err != nil {
		return id, false, err
	}
	known, err := ReadSecret(secret)
	if err != nil {
		return id, false, err
	}
	return requestInit(ctx, address, known, transport.DialOptions{})
}

// repeatInit asks the first node to create the cluster, until it exists. All nodes ask the same one, so that no two of
// them refuse each other.
func (j *Joiner) repeatInit(ctx context.Context) {
	for logged := ""; ; {
		_, _, err := requestInit(ctx, j.join[0], j.secret, transport.DialOptions{Socket: j.dialSocket})
		if err == nil || !task.Sleep(ctx, joinRetry) {
			return
		}
		if err.Error() != logged {
			logged = err.Error()
			j.log.Info("this node waits for the others", "err", err)
		}
	}
}

func requestInit(
	ctx context.Context, address string, secret identity.Secret, o transport.DialOptions,
) (id [16]byte, created bool, _ error) {
	request := &joinpb.JoinRequest{Version: Version, Purpose: joinpb.JoinRequest_PURPOSE_INIT}
	for begun := time.Now(); ; {
		answer, err := transport.Ask(ctx, address, secret, request, o)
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
			created = true
		}
		if !task.Sleep(ctx, joinRetry) {
			return id, created, errors.Join(fmt.Errorf("%s does not answer as a member yet: see its log", address), err)
		}
	}
}
