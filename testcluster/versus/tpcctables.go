package main

import (
	"fmt"
	"strings"
)

const (
	warehouses   = 8
	districts    = 10     // of a warehouse
	items        = 10_000 // TPC-C has 100,000
	customers    = 120    // of a district; TPC-C has 3,000. Each begins with one order and one payment.
	allCustomers = warehouses * districts * customers
	delivered    = customers * 7 / 10 // of the first orders of a district
	firstPayment = 1000

	lastNames      = customers / 3
	lastNamePrefix = "BAROUGHT" // a number follows
)

// districtColumns returns a list with an element for each district, whose number is the argument of the format.
func districtColumns(format string) string {
	columns := make([]string, districts)
	for i := range columns {
		columns[i] = fmt.Sprintf(format, i+1)
	}
	return strings.Join(columns, ", ")
}

// tpccTables follows clauses 1.3 and 4.3. The servers compute the rows, and a text has the mean length of its column.
func tpccTables(string) []string {
	// The keys of the customer or order i.
	w, d := fmt.Sprintf("i / %d + 1", districts*customers), fmt.Sprintf("i / %d %% %d + 1", customers, districts)
	id := fmt.Sprintf("i %% %d + 1", customers)
	key := w + ", " + d + ", " + id
	return []string{
		"CREATE TABLE warehouse(w_id INTEGER PRIMARY KEY, w_name TEXT, w_address TEXT, w_tax INT, w_ytd BIGINT)",
		fill("warehouse", warehouses, "i + 1, %s, %s, 1000, %d",
			filler(8), filler(56), districts*customers*firstPayment),

		`CREATE TABLE district(d_w_id INT, d_id INT, d_name TEXT, d_address TEXT, d_tax INT, d_ytd BIGINT,
			d_next_o_id INT, PRIMARY KEY (d_w_id, d_id))`,
		fill("district", warehouses*districts, "i / %d + 1, i %% %[1]d + 1, %s, %s, 1000, %d, %d",
			districts, filler(8), filler(56), customers*firstPayment, customers+1),

		"CREATE TABLE item(i_id INTEGER PRIMARY KEY, i_im_id INT, i_name TEXT, i_price INT, i_data TEXT)",
		fill("item", items, "i + 1, i, %s, 100 + i * 37 %% 9901, %s", filler(19), filler(38)),

		"CREATE TABLE stock(s_w_id INT, s_i_id INT, s_quantity INT, " + districtColumns("s_dist_%02d TEXT") +
			", s_ytd INT, s_order_cnt INT, s_remote_cnt INT, s_data TEXT, PRIMARY KEY (s_w_id, s_i_id))",
		fill("stock", warehouses*items, "i / %d + 1, i %% %[1]d + 1, 10 + (i %% %[1]d + 1) %% 91, %s, 0, 0, 0, %s",
			items, districtColumns("'%024d'"), filler(38)),

		`CREATE TABLE customer(c_w_id INT, c_d_id INT, c_id INT, c_first TEXT, c_last TEXT, c_address TEXT,
			c_since BIGINT, c_credit TEXT, c_credit_lim INT, c_discount INT, c_balance BIGINT, c_ytd_payment BIGINT,
			c_payment_cnt INT, c_delivery_cnt INT, c_data TEXT, PRIMARY KEY (c_w_id, c_d_id, c_id))`,
		fill("customer", allCustomers, `%s, 'firstname' || (i * 37 %% 1000), '%s' || (i %% %d), %s, 0,
			CASE WHEN (i + i / %d) %% 10 = 0 THEN 'BC' ELSE 'GC' END, 5000000, 2500, -%d, %[6]d, 1, 0, %s`,
			key, lastNamePrefix, lastNames, filler(72), customers, firstPayment, filler(400)),
		"CREATE INDEX customer_name ON customer(c_w_id, c_d_id, c_last, c_first)",

		`CREATE TABLE history(h_w_id INT, h_c_w_id INT, h_d_id INT, h_c_d_id INT, h_c_id INT, h_date BIGINT,
			h_amount INT, h_data TEXT)`,
		fill("history", allCustomers, "%s, %[1]s, %s, %[2]s, %s, 0, %d, %s", w, d, id, firstPayment, filler(18)),

		`CREATE TABLE orders(o_w_id INT, o_d_id INT, o_id INT, o_c_id INT, o_entry_d BIGINT, o_carrier_id INT,
			o_ol_cnt INT, o_all_local INT, PRIMARY KEY (o_w_id, o_d_id, o_id))`,
		// 7 does not divide customers, so each customer has an order.
		fill("orders", allCustomers, "%s, i * 7 %% %d + 1, 0, CASE WHEN %s <= %d THEN 1 END, 5 + i %% 11, 1",
			key, customers, id, delivered),
		"CREATE INDEX orders_customer ON orders(o_w_id, o_d_id, o_c_id, o_id)",

		"CREATE TABLE new_order(no_w_id INT, no_d_id INT, no_o_id INT, PRIMARY KEY (no_w_id, no_d_id, no_o_id))",
		"INSERT INTO new_order SELECT o_w_id, o_d_id, o_id FROM orders WHERE o_carrier_id IS NULL",

		`CREATE TABLE order_line(ol_w_id INT, ol_d_id INT, ol_o_id INT, ol_number INT, ol_i_id INT, ol_supply_w_id INT,
			ol_delivery_d BIGINT, ol_quantity INT, ol_amount INT, ol_dist_info TEXT,
			PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number))`,
		series(15) + fmt.Sprintf(`INSERT INTO order_line SELECT o_w_id, o_d_id, o_id, i + 1,
			(o_d_id * 2000 + o_id * 15 + i) * 7919 %% %d + 1, o_w_id, o_carrier_id, 5,
			CASE WHEN o_carrier_id IS NULL THEN o_id * 100 + i ELSE 0 END, %s
			FROM orders CROSS JOIN n WHERE i < o_ol_cnt ORDER BY 1, 2, 3, 4`, items, filler(24)),
	}
}

// tpccConditions returns the twelve conditions of clause 3.3.2, the eleventh with the deliveries added. It adds that
// no update of the stock is lost, and that the tables contain exactly what was acknowledged.
func tpccConditions(acknowledged map[string]int) []condition {
	const (
		orders = " FROM orders WHERE o_w_id = d_w_id AND o_d_id = d_id)"
		open   = " FROM new_order WHERE no_w_id = d_w_id AND no_d_id = d_id)"
		lines  = "ol_w_id = o_w_id AND ol_d_id = o_d_id AND ol_o_id = o_id"
		// Between these two, further amounts of each customer must cancel those that were delivered.
		bought = `(SELECT 1 FROM (SELECT o_w_id w, o_d_id d, o_c_id c, ol_amount amount FROM orders
			JOIN order_line ON ` + lines + " WHERE ol_delivery_d IS NOT NULL UNION ALL "
		unbalanced = ") amounts GROUP BY w, d, c HAVING sum(amount) <> 0) unbalanced"
	)
	conditions := []condition{
		{query: "SELECT count(*) FROM orders", want: allCustomers + acknowledged["orders"]},
		{query: "SELECT sum(s_ytd) FROM stock", want: acknowledged["sold"]},
		{query: "SELECT sum(h_amount) FROM history", want: allCustomers*firstPayment + acknowledged["paid"]},
		{query: "SELECT sum(c_delivery_cnt) FROM customer", want: acknowledged["delivered"]},
	}
	for _, violations := range []string{
		"warehouse WHERE w_ytd <> (SELECT sum(d_ytd) FROM district WHERE d_w_id = w_id)",
		"district WHERE d_next_o_id - 1 <> (SELECT max(o_id)" + orders +
			" OR d_next_o_id - 1 <> (SELECT max(no_o_id)" + open,
		"district WHERE 0 <> (SELECT max(no_o_id) - min(no_o_id) + 1 - count(*)" + open,
		"district WHERE (SELECT sum(o_ol_cnt)" + orders +
			" <> (SELECT count(*) FROM order_line WHERE ol_w_id = d_w_id AND ol_d_id = d_id)",
		`orders WHERE (o_carrier_id IS NULL) <>
			EXISTS (SELECT 1 FROM new_order WHERE no_w_id = o_w_id AND no_d_id = o_d_id AND no_o_id = o_id)`,
		"orders WHERE o_ol_cnt <> (SELECT count(*) FROM order_line WHERE " + lines + ")",
		"orders JOIN order_line ON " + lines + " WHERE (o_carrier_id IS NULL) <> (ol_delivery_d IS NULL)",
		"warehouse WHERE w_ytd <> (SELECT sum(h_amount) FROM history WHERE h_w_id = w_id)",
		"district WHERE d_ytd <> (SELECT sum(h_amount) FROM history WHERE h_w_id = d_w_id AND h_d_id = d_id)",
		bought + `SELECT h_c_w_id, h_c_d_id, h_c_id, -h_amount FROM history
			UNION ALL SELECT c_w_id, c_d_id, c_id, -c_balance FROM customer` + unbalanced,
		"district WHERE (SELECT count(*)" + orders + " - (SELECT count(*)" + open + fmt.Sprint(" <> ", delivered) +
			" + (SELECT sum(c_delivery_cnt) FROM customer WHERE c_w_id = d_w_id AND c_d_id = d_id)",
		bought + "SELECT c_w_id, c_d_id, c_id, -c_balance - c_ytd_payment FROM customer" + unbalanced,
		"stock WHERE (s_quantity + s_ytd - 10) % 91 <> s_i_id % 91",
	} {
		conditions = append(conditions, condition{query: "SELECT count(*) FROM " + violations})
	}
	return conditions
}
