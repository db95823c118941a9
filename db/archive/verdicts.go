package archive

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/raft"
)

// An entry that the cluster could not execute is archived as its replacement. But while a database waits for the
// verdict, the log of the others must be archived, and so the entry is stored as it is. A later release might execute
// it. No span has a result chain during that wait, so a restore looks for verdicts up to the next span that has one.

// lookahead reads spans for their verdicts before they are executed.
type lookahead struct {
	restorer *Restorer
	book     *verdict.Book
	// spans are those that were not read yet. They continue beyond the target.
	spans []Span
	// settled is the entry up to which all verdicts are known.
	settled raft.Index
}

// settle finds the verdicts on the entries up to an index.
func (l *lookahead) settle(ctx context.Context, through raft.Index) error {
	for ; l.settled < through && len(l.spans) > 0; l.spans = l.spans[1:] {
		span := l.spans[0]
		if span.Last <= l.settled {
			continue
		}
		err := l.restorer.readLog(ctx, span, func(piece *archivepb.Log) error {
			l.book.Committed(entriesOf(piece))
			if piece.Chain != 0 {
				l.settled = span.Last
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
