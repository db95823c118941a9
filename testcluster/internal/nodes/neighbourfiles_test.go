package nodes_test

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// The steps of TestNeighbour that concern the file of the neighbour.

func (d *drill) fillLimit() {
	conn := d.session(d.shop)
	mustRun(d, conn, "delete from t")
	mustControl(d, d.operator, "database", "limit", "shop", "1048576")
	var err error
	for i := 0; i < 20 && err == nil; i++ {
		_, err = run(d, conn, driver.Request{SQL: "insert into t values(zeroblob(100000))"})
	}
	if !errors.Is(err, driver.ErrTooLarge) {
		d.Fatalf("%s: the neighbour gets %v", d.step, err)
	}
	mustRun(d, conn, "delete from t")
	mustControl(d, d.operator, "database", "limit", "shop", "0")
}

// damage damages the closed file of the neighbour at the running leader. The neighbour gets its rows or, if no node has them, an error.
func (d *drill) damage(how whole.Damage) {
	const rest = 45 * time.Second // after which the node has closed the file
	conn, leader := d.session(d.shop), d.Leader()
	mustRun(d, conn, "delete from t")
	time.Sleep(rest)
	image := leader.Image()
	mustRun(d, conn, "insert into t values(1)")
	time.Sleep(rest)
	leader.Damage(how, conn.DatabaseID(), d.session(d.blog).DatabaseID(), image)
	rows, err := run(d, conn, driver.Request{SQL: "select * from t", Level: driver.LevelStrong})
	if len(d.nodes) > 1 || how == whole.Older {
		if err != nil || fmt.Sprint(rows) != "[[1]]" {
			d.Fatalf("%s: the neighbour reads %v, %v", d.step, rows, err)
		}
		return
	}
	if !strings.Contains(fmt.Sprint(err), "no node has an intact copy") {
		d.Fatalf("%s: the neighbour reads %v, %v", d.step, rows, err)
	}
	mustControl(d, d.operator, "database", "drop", "shop")
	d.shop = d.addTenant("shop")
}
