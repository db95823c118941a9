package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqltext"
)

// classifier compiles statements to determine their classes. It caches the results by text for one version of the
// schema.
//
// It holds no lock while SQLite compiles. Short and long statements have separate limits, so that a long statement
// never delays a short one. It does not use the readers, because slow reads would then delay all writes.
type classifier struct {
	engine *Engine
	// short and long limit the number of short and long statements that are compiled at the same time.
	short, long *share.Pool

	mu     sync.Mutex
	closed bool
	// results contains the results for texts with a single statement. They are valid for resultsKey.
	results    map[string]Piece
	resultsKey classKey
	// idle contains open connections that are not in use, the most recently used one last.
	idle []*compiler
	// busy contains the connections in use.
	busy map[*compiler]bool
	// ended counts the connections in use, so that close can wait for them.
	ended sync.WaitGroup
	// resumed is closed when the database may be opened again. It is nil if it may be opened now.
	resumed chan struct{}
}

// compiler is a connection that only compiles.
type compiler struct {
	users      *preparer
	generation *generation
	// key identifies the schema and the settings for which the connection is prepared.
	key classKey
}

// classKey identifies the conditions on which a class depends in addition to the text.
type classKey struct {
	schema int64
	limits settings
}

const (
	// knownTexts and knownTextBytes limit the number and the length of cached texts.
	knownTexts     = 4096
	knownTextBytes = 8 << 10
	// shortText is the maximum length of a short statement in bytes. SQLite compiles it in less than 0.1 s.
	shortText = 64 << 10
)

func newClassifier(e *Engine) *classifier {
	return &classifier{engine: e, short: e.shortPlaces, long: e.longPlaces, busy: make(map[*compiler]bool)}
}

// Expensive reports whether SQLite may need more than 0.1 s to compile a statement of a text: it is long, or it is an
// ALTER TABLE, for which SQLite compiles all views and triggers.
func Expensive(text string) bool {
	for text != "" {
		statement, rest := sqltext.Split(text)
		if len(statement) > shortText || sqltext.First(statement).Is("alter") {
			return true
		}
		text = rest
	}
	return false
}

// places returns the pool that limits statements like the first one of a text.
func (c *classifier) places(text string) *share.Pool {
	if len(text) > shortText {
		if statement, _ := sqltext.Split(text); len(statement) > shortText {
			return c.long
		}
	}
	return c.short
}

// waitError returns the error of a statement whose context has ended while it waited for a pool.
func waitError(ctx context.Context, full error) error {
	return fmt.Errorf("%w: %w", interruptedError(ctx), full)
}

func (c *classifier) next(ctx context.Context, text string) (piece Piece, rest string, err error) {
	if piece, known := c.lookup(text); known {
		return piece, "", nil
	}
	places, user := c.places(text), share.UserOf(ctx)
	if err := places.Wait(ctx, user); err != nil {
		return Piece{}, "", waitError(ctx, err)
	}
	defer places.Free(user, 1)
	return c.compile(ctx, text)
}

func (c *classifier) nextNow(text string) (piece Piece, rest string, err error) {
	if piece, known := c.lookup(text); known {
		return piece, "", nil
	}
	places := c.places(text)
	if !places.TakeSpare() {
		return Piece{}, "", ErrLingers
	}
	defer places.FreeSpare()
	return c.compile(context.Background(), text)
}

// lookup returns the cached result for a text.
func (c *classifier) lookup(text string) (piece Piece, known bool) {
	if len(text) > knownTextBytes { // do not hash the rest of a long script for each of its statements
		return Piece{}, false
	}
	key := c.key()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resultsKey != key {
		return Piece{}, false
	}
	piece, known = c.results[text]
	return piece, known
}

// key returns the current conditions.
func (c *classifier) key() classKey {
	s := c.engine.committed.Load()
	return classKey{s.schemaVersion, s.limits}
}

// store caches the result for a text.
func (c *classifier) store(key classKey, text string, piece Piece) {
	if len(text) > knownTextBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if c.results == nil || c.resultsKey != key || len(c.results) >= knownTexts {
		c.results, c.resultsKey = make(map[string]Piece), key
	}
	c.results[text] = piece
}

// compile classifies the first statement of a text. It is interrupted when ctx ends. The caller must have a place in
// c.short or c.long.
func (c *classifier) compile(ctx context.Context, text string) (piece Piece, rest string, err error) {
	for {
		if piece, rest, err = c.tryCompile(ctx, text); !errors.Is(err, ErrSwitched) {
			return piece, rest, err
		}
	}
}

func (c *classifier) tryCompile(ctx context.Context, text string) (piece Piece, rest string, err error) {
	life := c.engine.lifetime.Load()
	key := c.key()
	conn, err := c.acquire()
	if err != nil {
		return Piece{}, "", err
	}
	defer func() { err = errors.Join(err, c.release(conn)) }()
	finish := interruptOnDone(ctx, conn.users.conn.Interrupt)
	if err = conn.update(key); err == nil {
		piece, rest, err = conn.classify(text)
	}
	finish()
	switch {
	case interrupted(err) && ctx.Err() != nil:
		return Piece{}, "", interruptedError(ctx)
	case interrupted(err):
		return Piece{}, "", context.Cause(life)
	case err == nil && rest == "":
		c.store(key, text, piece)
	}
	return piece, rest, err
}

// acquire returns a connection, which the caller must release.
func (c *classifier) acquire() (*compiler, error) {
	c.engine.touch()
	for {
		conn, resumed, err := c.reuse()
		if resumed == nil {
			return conn, err
		}
		<-resumed
	}
}

// reuse returns an idle connection or a new one. While the database may not be opened, it returns the channel to wait for
// instead.
func (c *classifier) reuse() (conn *compiler, resumed <-chan struct{}, err error) {
	c.mu.Lock()
	resumed = c.resumed
	c.mu.Unlock()
	if resumed != nil {
		return nil, resumed, nil
	}
	c.engine.connecting.RLock()
	defer c.engine.connecting.RUnlock()
	if conn, err = c.markBusy(nil); conn == nil && err == nil {
		conn, err = c.open()
	}
	return conn, nil, err
}

func (c *classifier) open() (*compiler, error) {
	generation := c.engine.generation.Load()
	opened, err := openReader(c.engine.tempOf(share.User{}))
	if err != nil {
		return nil, err
	}
	users := newPreparer(opened, roleClassifier, func() settings { return c.engine.committed.Load().limits })
	conn, err := c.markBusy(&compiler{users: users, generation: generation})
	if err != nil {
		return nil, errors.Join(err, opened.Close())
	}
	return conn, nil
}

// markBusy marks a connection as busy. If conn is nil, it selects the most recently used idle one and returns nil if
// there is none.
func (c *classifier) markBusy(conn *compiler) (*compiler, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	if last := len(c.idle) - 1; conn == nil && last >= 0 {
		conn, c.idle = c.idle[last], c.idle[:last]
	}
	if conn != nil {
		c.busy[conn] = true
		c.ended.Add(1)
	}
	return conn, nil
}

// release ends the use of a connection. No interrupt of it may be pending.
func (c *classifier) release(conn *compiler) error {
	defer c.ended.Done()
	conn.users.conn.ClearInterrupt()
	c.mu.Lock()
	delete(c.busy, conn)
	keep := !c.closed && c.resumed == nil && !conn.users.conn.Panicked() && conn.generation == c.engine.generation.Load() &&
		c.engine.keepsIdle(len(c.idle))
	if keep {
		c.idle = append(c.idle, conn)
	}
	c.mu.Unlock()
	if keep {
		return nil
	}
	return conn.users.conn.Close()
}

// update makes the connection use the current schema and settings.
func (c *compiler) update(key classKey) error {
	if c.key == key {
		return nil
	}
	key.limits.limit(c.users.conn)
	// SQLite prepares statements for the schema in memory. It compares it with that of the file only when a statement
	// runs.
	if err := c.users.conn.Exec("SELECT 1 FROM sqlite_schema LIMIT 1"); err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	c.key = key
	return nil
}

// classify prepares the first statement of text.
//
// Foreign keys are disabled: if a table definition does not match its foreign keys, this is an error only in sessions
// that enforce them, and is then reported when the statement is executed.
func (c *compiler) classify(text string) (Piece, string, error) {
	c.users.conn.SetForeignKeys(false)
	return c.users.classify(text)
}

// recall implements Engine.Recall.
func (c *classifier) recall(write *commandpb.Command, age int64) (r *Result, err error) {
	conn, err := c.acquire()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.release(conn)) }()
	find, err := conn.users.conn.Internal(findSession)
	if err != nil {
		return nil, fmt.Errorf("looking up the write of a session: %w", err)
	}
	defer find.Release()
	ring, err := conn.users.conn.Internal(findResults)
	if err != nil {
		return nil, fmt.Errorf("looking up the write of a session: %w", err)
	}
	defer ring.Release()
	recent, err := findRecent(ring, write.Session)
	if err != nil {
		return nil, fmt.Errorf("reading recent results: %w", err)
	}
	return recall(recent, find, 0, write, age)
}

// abandon closes the connections to a replaced database file. Those in use are closed when they are released.
func (c *classifier) abandon() error {
	c.mu.Lock()
	idle := c.idle
	c.idle, c.results = nil, nil
	c.mu.Unlock()
	return closeCompilers(idle)
}

// disconnect closes all connections. It interrupts running compilations, which are repeated after resume is called.
func (c *classifier) disconnect() (resume func(), err error) {
	resumed := make(chan struct{})
	c.mu.Lock()
	c.resumed = resumed
	for conn := range c.busy {
		conn.users.conn.Interrupt()
	}
	c.mu.Unlock()
	c.ended.Wait()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.resumed = nil
		close(resumed)
	}, c.abandon()
}

// close interrupts running compilations and waits for them.
func (c *classifier) close() error {
	c.mu.Lock()
	c.closed = true
	idle := c.idle
	c.idle, c.results = nil, nil
	for conn := range c.busy {
		conn.users.conn.Interrupt()
	}
	c.mu.Unlock()
	c.ended.Wait()
	return closeCompilers(idle)
}

func closeCompilers(idle []*compiler) error {
	var errs []error
	for _, conn := range idle {
		errs = append(errs, conn.users.conn.Close())
	}
	return errors.Join(errs...)
}
