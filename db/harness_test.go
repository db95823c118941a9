package db

import (
	"context"
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// openUnit opens a node for tests of states that a client cannot cause.
func openUnit(t testing.TB) *Node {
	t.Helper()
	return openUnitWith(t, Config{Data: t.TempDir()})
}

// openUnitWith opens a node on a free port and closes it at the end of the test.
func openUnitWith(t testing.TB, config Config) *Node {
	t.Helper()
	config.Listen = "127.0.0.1:0"
	n, err := Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return n
}

// exchange opens a session on a stream and sends one request. It returns the error of the request.
func exchange(stream cluster.Frames, hello *sqlpb.Hello, request *sqlpb.ClientFrame) error {
	if err := cluster.Greet(stream, hello); err != nil {
		return err
	}
	if err := cluster.SendAndFlush(stream, request); err != nil {
		return err
	}
	for {
		var answer sqlpb.ServerFrame
		if err := stream.Recv(&answer); err != nil {
			return err
		}
		if failed := answer.GetError(); failed != nil {
			return errors.New(failed.Message)
		}
		if answer.GetDone() != nil {
			return nil
		}
	}
}
