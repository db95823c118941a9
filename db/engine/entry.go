package engine

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// decodedEntry is an entry with its decoded data.
type decodedEntry struct {
	raft.Entry
	command       *commandpb.Command // nil unless the kind is command
	configuration raft.Configuration
	// age is the age of the cluster after the entry if a Set has derived it from the entries of all databases, or 0.
	age int64
}

// database returns the database that the entry changes.
func (d *decodedEntry) database() DatabaseID { return DatabaseID(d.command.GetDatabase()) }

// maxKeptEntries is the maximum capacity of an entryDecoder between two calls of Apply.
const maxKeptEntries = 4096

// entryDecoder contains the entries of the running Apply. Its memory is reused.
type entryDecoder struct{ decoded []decodedEntry }

// decode decodes the entries after the last applied one. If this program cannot execute an entry, or if check is not nil and refuses it,
// decode returns an error and the entries before it, which may be applied. The caller must call release after using them.
func (x *entryDecoder) decode(applied raft.Index, entries []raft.Entry, check func(*commandpb.Command) error) ([]decodedEntry, error) {
	x.decoded = x.decoded[:0]
	for i, entry := range entries {
		if want := applied + 1 + raft.Index(i); entry.ID.Index != want {
			return x.decoded, fmt.Errorf("entry %v cannot be applied: the next index is %d", entry.ID, want)
		}
		d, err := decodeEntry(entry)
		if err == nil && check != nil {
			err = check(d.command)
		}
		if err != nil {
			return x.decoded, fmt.Errorf("entry %v cannot be applied and nothing after it: %w", entry.ID, err)
		}
		x.decoded = append(x.decoded, d)
	}
	return x.decoded, nil
}

// release makes the memory of the decoded entries available for the next ones.
func (x *entryDecoder) release() {
	clear(x.decoded)
	if cap(x.decoded) > maxKeptEntries {
		x.decoded = nil
	}
}

func decodeEntry(entry raft.Entry) (d decodedEntry, err error) {
	d.Entry = entry
	switch entry.Kind {
	case raft.EntryNoop:
	case raft.EntryConfiguration:
		d.configuration, err = raft.DecodeConfiguration(entry.Data)
	case raft.EntryCommand:
		d.command, err = command.Decode(entry.Data)
	default:
		err = fmt.Errorf("this program does not know the kind %v: upgrade this node", entry.Kind)
	}
	return d, err
}

// errMissingError reports that SQLite rolled back a transaction although no statement failed.
var errMissingError = errors.New("SQLite rolled the transaction back without an error")

// command executes a command and rolls it back if it fails. A repeated write returns the stored result.
func (w *writer) command(entry decodedEntry) (*Result, error) {
	index, c := entry.ID.Index, entry.command
	w.passEntry(entry)
	if entry.database() != w.member.id { // no database was ever created
		return refusedResult(index, ErrNoDatabase), nil
	}
	if r, err := w.recall(index, c); r != nil || err != nil {
		return r, err
	}
	before := w.state
	w.changes.begin(index)
	r, err := w.run(index, c, w.meter.limits.budgetOf(c))
	if err != nil {
		return nil, err
	}
	if r.Partial {
		before.content = w.state.content
	}
	if r.Err != nil {
		w.state = before
	}
	w.changes.end(r.Err != nil && !r.Partial)
	return r, w.endEntry(r)
}

// run executes a command. If it fails, endEntry must undo its changes.
func (w *writer) run(index raft.Index, c *commandpb.Command, b budget) (*Result, error) {
	w.left = leftovers{}
	if c.GetScript() == nil { // a script opens the savepoint itself if it needs one
		if err := w.openSavepoint(); err != nil {
			return nil, err
		}
	}
	used, err := w.limitedBytes()
	if err != nil {
		return nil, err
	}
	w.setContext(w.state.time, c.Seed, decodeSessionValues(c.SessionValues, w.state.limits.sessionValues()))
	w.meter.beginEntry(b)
	r := &Result{Index: index}
	r.Err = w.body(c, r)
	r.Steps = w.meter.done.steps
	if r.Err == nil || r.Partial {
		err := w.checkForeignKeys()
		if err == nil && (c.GetScript() != nil || c.GetTransaction() != nil) {
			err = w.checkGrowth(c, used)
		}
		if err == nil {
			err = w.release()
		}
		if err != nil {
			r.Err, r.Partial = err, false
		}
	}
	if doubtful(r.Err) && (c.GetScript() != nil || c.GetTransaction() != nil) {
		r.Partial, w.left.unprotected = false, true // SQLite refuses further writes in this transaction
	} else if err := w.environmentError(r); err != nil {
		return nil, err
	}
	if r.Err != nil {
		r.Statements, r.first, r.Node = nil, [1]StatementResult{}, 0
		r.Code, r.Extended = codes(r.Err)
	}
	return r, nil
}

// body executes the body of a command.
func (w *writer) body(c *commandpb.Command, r *Result) (err error) {
	if err := checkCommandRules(c, w.state.execution.version); err != nil {
		return &refusal{err}
	}
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return w.script(body.Script, r)
	case *commandpb.Command_Transaction:
		return w.transaction(body.Transaction, r)
	case *commandpb.Command_Abandon:
		return ErrAbandoned
	case *commandpb.Command_Bootstrap:
		w.changed = true
		return w.bootstrap(r.Index, body.Bootstrap)
	case *commandpb.Command_Verify:
		w.verify = verification(body.Verify.Id)
		return nil
	case *commandpb.Command_ChangeSettings:
		w.changed = true
		return w.changeSettings(body.ChangeSettings)
	case *commandpb.Command_MintToken:
		w.changed = true
		return w.mintToken(body.MintToken)
	case *commandpb.Command_RevokeToken:
		w.changed = true
		return w.revokeToken(body.RevokeToken.Id)
	case *commandpb.Command_UseToken:
		w.changed = true
		r.Node, err = w.useToken(body.UseToken)
		return err
	case *commandpb.Command_SetMember:
		w.changed = true
		return w.setMember(body.SetMember)
	case *commandpb.Command_SetUser:
		w.changed = true
		return w.setUser(r.Index, body.SetUser)
	case *commandpb.Command_TrustAuthority:
		w.changed = true
		return w.trustAuthority(r.Index, body.TrustAuthority.Authority)
	case *commandpb.Command_RetireAuthority:
		w.changed = true
		return w.retireAuthority(body.RetireAuthority)
	case *commandpb.Command_SetTime:
		w.changed = true
		return w.setTime(r.Index)
	case *commandpb.Command_SetExecution:
		w.changed = true
		return w.setExecution(body.SetExecution)
	case *commandpb.Command_UploadPart:
		return w.uploadPart(r.Index, body.UploadPart)
	case *commandpb.Command_DropUpload:
		return w.dropUpload(body.DropUpload)
	case *commandpb.Command_Restore: // Engine.restore executes it if the file is uploaded
		return ErrNoUpload
	case *commandpb.Command_Recover:
		w.changed = true
		return w.recover(body.Recover)
	case *commandpb.Command_CreateDatabase:
		return w.createDatabase(r.Index, body.CreateDatabase)
	case *commandpb.Command_DropDatabase:
		return w.dropDatabase(body.DropDatabase)
	case *commandpb.Command_ResetDatabase:
		return w.state.checkReset(DatabaseID(body.ResetDatabase.Id)) // the Set replaces the file
	case *commandpb.Command_LimitDatabase:
		return w.limitDatabase(body.LimitDatabase)
	}
	return fmt.Errorf("command %T is not executed by this program", c.Body)
}

// openSavepoint opens the savepoint of the entry.
func (w *writer) openSavepoint() error {
	err := once(w.own.savepoint)
	w.left.savepoint = err == nil
	return err
}

// release releases the savepoint of a successful entry, if it has one. Then virtual tables write the changes that they have
// buffered, so that an error is the result of this entry. For example, a full-text index has no room for another segment if
// its options prevent merging. Writing them within the savepoint would make a small entry 20 % slower. Therefore the
// savepoint no longer exists if writing fails, and the entry rolls back the transaction.
func (w *writer) release() error {
	var err error
	if w.left.savepoint {
		err = once(w.own.release)
	}
	if err == nil {
		err = w.flushVirtual()
	}
	if err == nil {
		return nil
	}
	if !w.conn.Autocommit() {
		if err := execInternal(w.conn, "ROLLBACK"); err != nil {
			return err
		}
	}
	return w.state.limits.named(err)
}

// flushVirtual makes virtual tables write buffered changes, as they do at each savepoint.
func (w *writer) flushVirtual() error {
	if !w.conn.WroteVirtual() {
		return nil
	}
	if err := once(w.own.savepoint); err != nil {
		return err
	}
	return once(w.own.release)
}

// checkForeignKeys returns an error if the entry leaves a deferred foreign key violated. SQLite itself would detect
// this only at the end of the batch, and other entries would fail too.
func (w *writer) checkForeignKeys() error {
	if !w.uses(sourceForeignKeys) {
		return nil
	}
	violated, err := w.conn.DeferredFKs()
	if err != nil {
		return err
	}
	if violated != 0 {
		return &sqlite.Error{Code: codeForeignKey & 0xff, Extended: codeForeignKey, Message: "FOREIGN KEY constraint failed", Offset: -1}
	}
	w.conn.ClearDeferredFKs() // the sum of the counters is 0, but the counters may not be
	return nil
}

// environmentError returns the error of an entry if the environment has caused it.
func (w *writer) environmentError(r *Result) error {
	switch {
	case r.Err == nil && w.conn.Autocommit():
		return errMissingError
	case r.Err == nil || deterministic(r.Err):
		return nil
	}
	return r.Err
}

// leftovers describes the changes of an entry to the state of the connection.
type leftovers struct {
	// savepoint reports whether the savepoint of the entry was opened.
	savepoint bool
	// unprotected reports whether no savepoint can undo the entry.
	unprotected bool
	// schema reports whether a statement has changed the schema or the statistics, or has failed to.
	schema bool
	// stale reports whether it has done so since the schema was read.
	stale bool
	// virtual reports whether a virtual table was created. SQLite does not notify it of a rollback to an earlier
	// savepoint. FTS5 would then try to write buffered changes to tables that no longer exist.
	virtual bool
}

// add records an executed statement. changed reports whether the schema in memory is another one than before, or may be
// after an error. It is the same after CREATE TABLE IF NOT EXISTS for an existing table.
func (l *leftovers) add(f *facts, changed bool) {
	l.stale = l.stale || f.schema && changed || f.newStatistics
	l.schema = l.schema || l.stale
	l.virtual = l.virtual || f.createsVirtual && changed
}

// endEntry rolls back a failed entry and resets the state of the connection that it has changed.
func (w *writer) endEntry(r *Result) error {
	if w.conn.Autocommit() {
		return nil // the whole transaction was rolled back
	}
	failed := r.Err != nil && !r.Partial
	if failed && (w.left.virtual || w.left.unprotected) {
		return execInternal(w.conn, "ROLLBACK") // the entry aborts the batch
	}
	if failed && w.left.savepoint {
		if err := once(w.own.undo); err != nil {
			return err
		}
		if err := once(w.own.release); err != nil {
			return err
		}
	}
	if err := w.restoreConnection(w.left.schema && failed || w.left.stale); err != nil || !w.left.schema {
		return err
	}
	return w.state.loadSchema(w.conn)
}
