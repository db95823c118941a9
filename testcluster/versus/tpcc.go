package main

import (
	"cmp"
	"fmt"
	"slices"
)

// tpcc has the five transactions of TPC-C (clauses 2.4 to 2.8), with one statement for each step. Its rates are no
// results of TPC-C: the tables and the constants of NURand are smaller, their first values are regular, money is in
// cents, clients do not think, and Delivery is not deferred. As is usual, an order sorts its items, and PostgreSQL
// gets FOR UPDATE, without which READ COMMITTED breaks the conditions. No transaction is marked as read-only.
var tpcc = application{
	tables: tpccTables,
	operations: slices.Concat(cards(10, newOrder), cards(10, payment), cards(1, orderStatus), cards(1, delivery),
		cards(1, stockLevel)),
	conditions: tpccConditions,
}

func (t *terminal) home() int { return t.id%warehouses + 1 }

// mostlyHome returns another warehouse in some percent of the calls.
func (t *terminal) mostlyHome(percent int) int {
	if t.random.IntN(100) >= percent {
		return t.home()
	}
	return (t.home()+t.random.IntN(warehouses-1))%warehouses + 1
}

// someCustomer chooses a customer, and returns a function that finds the id: in 60 % of the cases by the name.
func (t *terminal) someCustomer(w, d int) func(*attempt) int {
	if t.random.IntN(100) >= 60 {
		id := t.skewed(63, 1, customers)
		return func(*attempt) int { return id }
	}
	name := fmt.Sprint(lastNamePrefix, t.skewed(15, 0, lastNames-1))
	return func(a *attempt) int {
		found := a.all("SELECT c_id FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3 ORDER BY c_first",
			w, d, name)
		if len(found) == 0 {
			a.fail(fmt.Errorf("no customer has the name %q", name))
			return 0
		}
		return found[(len(found)-1)/2].int(0)
	}
}

type orderLine struct{ item, supplier, quantity int }

// someLines returns the lines of an order. One order in 100 ends with an item that does not exist.
func (t *terminal) someLines() (lines []orderLine, allLocal int) {
	lines, allLocal = make([]orderLine, t.between(5, 15)), 1
	for i := range lines {
		lines[i] = orderLine{t.skewed(1023, 1, items), t.mostlyHome(1), t.between(1, 10)}
		if lines[i].supplier != t.home() {
			allLocal = 0
		}
	}
	slices.SortFunc(lines, func(a, b orderLine) int { return cmp.Or(a.item-b.item, a.supplier-b.supplier) })
	if t.random.IntN(100) == 0 {
		lines[len(lines)-1].item = items + 1
	}
	return lines, allLocal
}

func newOrder(t *terminal) error {
	w, d, customer := t.home(), t.between(1, districts), t.skewed(63, 1, customers)
	lines, allLocal := t.someLines()
	lock := t.locking("FOR UPDATE")
	readStock := "SELECT s_quantity, s_data, " + districtColumns("s_dist_%02d") +
		" FROM stock WHERE s_w_id = $1 AND s_i_id = $2" + lock
	return t.transact("new-order", func(a *attempt) {
		a.one("SELECT w_tax FROM warehouse WHERE w_id = $1", w)
		order := a.one("SELECT d_next_o_id, d_tax FROM district WHERE d_w_id = $1 AND d_id = $2"+lock, w, d).int(0)
		a.exec("UPDATE district SET d_next_o_id = $1 WHERE d_w_id = $2 AND d_id = $3", order+1, w, d)
		a.one("SELECT c_discount, c_last, c_credit FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3",
			w, d, customer)
		a.exec("INSERT INTO orders VALUES ($1, $2, $3, $4, $5, NULL, $6, $7)",
			w, d, order, customer, now(), len(lines), allLocal)
		a.exec("INSERT INTO new_order VALUES ($1, $2, $3)", w, d, order)
		for i, l := range lines {
			item := a.all("SELECT i_price, i_name, i_data FROM item WHERE i_id = $1", l.item)
			if len(item) == 0 {
				a.fail(errRollback)
				return
			}
			stock := a.one(readStock, l.supplier, l.item)
			left, remote := stock.int(0)-l.quantity, 0
			if left < 10 {
				left += 91
			}
			if l.supplier != w {
				remote = 1
			}
			a.exec(`UPDATE stock SET s_quantity = $1, s_ytd = s_ytd + $2, s_order_cnt = s_order_cnt + 1,
				s_remote_cnt = s_remote_cnt + $3 WHERE s_w_id = $4 AND s_i_id = $5`,
				left, l.quantity, remote, l.supplier, l.item)
			a.exec("INSERT INTO order_line VALUES ($1, $2, $3, $4, $5, $6, NULL, $7, $8, $9)",
				w, d, order, i+1, l.item, l.supplier, l.quantity, l.quantity*item[0].int(0), stock.text(1+d))
			a.work["sold"] += l.quantity
		}
		a.work["orders"]++
	})
}

func payment(t *terminal) error {
	w, d, amount := t.home(), t.between(1, districts), t.between(100, 500_000)
	cw, cd := t.mostlyHome(15), d // of the customer
	if cw != w {
		cd = t.between(1, districts)
	}
	find := t.someCustomer(cw, cd)
	return t.transact("payment", func(a *attempt) {
		a.exec("UPDATE warehouse SET w_ytd = w_ytd + $1 WHERE w_id = $2", amount, w)
		names := a.one("SELECT w_name, w_address FROM warehouse WHERE w_id = $1", w).text(0) + "    "
		a.exec("UPDATE district SET d_ytd = d_ytd + $1 WHERE d_w_id = $2 AND d_id = $3", amount, w, d)
		names += a.one("SELECT d_name, d_address FROM district WHERE d_w_id = $1 AND d_id = $2", w, d).text(0)
		id := find(a)
		c := a.one(`SELECT c_balance, c_credit, c_first, c_last, c_address, c_since, c_credit_lim, c_discount
			FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3`+t.locking("FOR UPDATE"), cw, cd, id)
		const update = `UPDATE customer SET c_balance = $1, c_ytd_payment = c_ytd_payment + $2,
			c_payment_cnt = c_payment_cnt + 1`
		if c.text(1) == "BC" {
			data := fmt.Sprint(id, cd, cw, d, w, amount) +
				a.one("SELECT c_data FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3", cw, cd, id).text(0)
			a.exec(update+", c_data = $3 WHERE c_w_id = $4 AND c_d_id = $5 AND c_id = $6",
				c.int(0)-amount, amount, data[:min(len(data), 500)], cw, cd, id)
		} else {
			a.exec(update+" WHERE c_w_id = $3 AND c_d_id = $4 AND c_id = $5", c.int(0)-amount, amount, cw, cd, id)
		}
		a.exec("INSERT INTO history VALUES ($1, $2, $3, $4, $5, $6, $7, $8)", w, cw, d, cd, id, now(), amount, names)
		a.work["paid"] += amount
	})
}

func orderStatus(t *terminal) error {
	w, d := t.home(), t.between(1, districts)
	find := t.someCustomer(w, d)
	return t.transact("order-status", func(a *attempt) {
		id := find(a)
		a.one("SELECT c_balance, c_first, c_last FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3",
			w, d, id)
		order := a.one(`SELECT o_id, o_entry_d, o_carrier_id FROM orders
			WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 ORDER BY o_id DESC LIMIT 1`, w, d, id).int(0)
		a.all(`SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line
			WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3`, w, d, order)
	})
}

func delivery(t *terminal) error {
	w, carrier := t.home(), t.between(1, 10)
	return t.transact("delivery", func(a *attempt) {
		for d := 1; d <= districts; d++ {
			oldest := a.all(`SELECT no_o_id FROM new_order WHERE no_w_id = $1 AND no_d_id = $2
				ORDER BY no_o_id LIMIT 1`+t.locking("FOR UPDATE"), w, d)
			if len(oldest) == 0 {
				continue
			}
			order := oldest[0].int(0)
			a.exec("DELETE FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3", w, d, order)
			id := a.one("SELECT o_c_id FROM orders WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3", w, d, order).int(0)
			a.exec("UPDATE orders SET o_carrier_id = $1 WHERE o_w_id = $2 AND o_d_id = $3 AND o_id = $4",
				carrier, w, d, order)
			a.exec("UPDATE order_line SET ol_delivery_d = $1 WHERE ol_w_id = $2 AND ol_d_id = $3 AND ol_o_id = $4",
				now(), w, d, order)
			sum := a.one(`SELECT coalesce(sum(ol_amount), 0) FROM order_line
				WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3`, w, d, order).int(0)
			a.exec(`UPDATE customer SET c_balance = c_balance + $1, c_delivery_cnt = c_delivery_cnt + 1
				WHERE c_w_id = $2 AND c_d_id = $3 AND c_id = $4`, sum, w, d, id)
			a.work["delivered"]++
		}
	})
}

func stockLevel(t *terminal) error {
	w, d, threshold := t.home(), t.id/warehouses%districts+1, t.between(10, 20)
	return t.transact("stock-level", func(a *attempt) {
		next := a.one("SELECT d_next_o_id FROM district WHERE d_w_id = $1 AND d_id = $2", w, d).int(0)
		a.one(`SELECT count(DISTINCT s_i_id) FROM order_line CROSS JOIN stock
			WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id >= $3 AND ol_o_id < $4
			AND s_w_id = ol_w_id AND s_i_id = ol_i_id AND s_quantity < $5`, w, d, next-20, next, threshold)
	})
}
