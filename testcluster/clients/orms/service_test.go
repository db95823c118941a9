package orms

import (
	"context"
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/pressly/goose/v3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"

	"github.com/rsqld/rsqld/db/driver"
)

// TestService runs the Go code of docs/service.md in three instances, which start together and lose the leader.
func TestService(t *testing.T) {
	const ordersOfEach = 20
	c := startCluster(t)
	s := &site{T: t, driver: "rsqld", cluster: c, node: c.leader(t)}
	token := strings.TrimSpace(s.node.Run(t, "user", "add", "shop"))
	const up = "-- +goose Up\n"
	files := fstest.MapFS{
		"1_once.sql": {Data: []byte(serviceBlocks(s, "sql")[0])},
		"2_tables.sql": {Data: []byte(up + `CREATE TABLE IF NOT EXISTS orders(id TEXT PRIMARY KEY);
			CREATE TABLE IF NOT EXISTS product AS SELECT 1 AS id, 10 AS price, 100 AS stock;`)},
		"3_cents.sql": {Data: []byte(up + "UPDATE product SET price = price * 100;")},
	}
	var pools [3]*sql.DB
	var orms [3]*gorm.DB
	for i, n := range c.nodes {
		db := s.openWith("rsqld", "rsqld://"+token+"@"+n.Address+","+c.nodes[(i+1)%3].Address+"/?level=linearizable")
		db.SetMaxOpenConns(16)
		db.SetMaxIdleConns(16)
		orm, err := gorm.Open(sqlite.New(sqlite.Config{Conn: db}))
		s.check(err)
		pools[i], orms[i] = db, orm
	}

	var instances sync.WaitGroup
	var receipts atomic.Int64
	sendReceipt := func(string) {
		if receipts.Add(1) == 2*ordersOfEach {
			s.node.Kill()
		}
	}
	for i, db := range pools {
		instances.Go(func() {
			ctx, other := t.Context(), orms[(i+1)%3]
			err := migrateOnce(ctx, db, files)
			for n := 0; n < ordersOfEach && err == nil; n++ {
				id := fmt.Sprint(i, "-", n)
				if err = placeOrder(ctx, orms[i], id, sendReceipt); err == nil {
					err = retry(ctx, func() error { return other.First(&Order{ID: id}).Error })
				}
			}
			if err != nil {
				t.Errorf("instance %d: %v", i, err)
			}
		})
	}
	instances.Wait()
	var price, sold int
	s.check(pools[0].QueryRow("SELECT price, 100 - stock FROM product").Scan(&price, &sold))
	if price != 1000 || sold != 3*ordersOfEach {
		t.Errorf("the price is %d and %d were sold, want 1000 and %d", price, sold, 3*ordersOfEach)
	}
}

// TestServiceIsThePage proves that this file contains the page's Go code, except for the line with the addresses.
func TestServiceIsThePage(t *testing.T) {
	s := &site{T: t}
	source, err := os.ReadFile("service_test.go")
	s.check(err)
	unindent := strings.NewReplacer("\t", "").Replace
	for _, block := range serviceBlocks(s, "go")[1:] {
		if !strings.Contains(unindent(string(source)), unindent(block)) {
			t.Errorf("no test runs\n%s", block)
		}
	}
}

// serviceBlocks returns the page's code in one language.
func serviceBlocks(s *site, language string) (blocks []string) {
	page, err := os.ReadFile("../../../docs/service.md")
	s.check(err)
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(page, -1) {
		blocks = append(blocks, string(match[1]))
	}
	if blocks == nil {
		s.Fatalf("the page has no code in %s", language)
	}
	return blocks
}

type Order struct{ ID string }

func migrateOnce(ctx context.Context, db *sql.DB, files fs.FS) error {
	for attempt := 1; ; attempt++ {
		provider, err := goose.NewProvider(goose.DialectSQLite3, db, files)
		if err != nil {
			return err
		}
		if _, err = provider.Up(ctx); err == nil || attempt == 10 {
			return err
		}
		time.Sleep(time.Second)
	}
}

func retry(ctx context.Context, work func() error) error {
	for attempt := 1; ; attempt++ {
		err := work()
		if !driver.IsRetryable(err) || attempt == 20 || ctx.Err() != nil {
			return err
		}
		time.Sleep(time.Duration(attempt) * 50 * time.Millisecond)
	}
}

func placeOrder(ctx context.Context, orm *gorm.DB, id string, sendReceipt func(string)) error {
	err := retry(ctx, func() error {
		return orm.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
			if err := tx.Create(&Order{ID: id}).Error; err != nil {
				return err
			}
			return tx.Exec("UPDATE product SET stock = stock - 1 WHERE id = 1").Error
		})
	})
	if err == nil {
		sendReceipt(id)
	}
	return err
}
