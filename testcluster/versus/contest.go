package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"slices"
	"time"
)

// applicationWarmUp is the longest time in which a contender fills its caches. Its failures count.
const applicationWarmUp = time.Second

// compareApplications prints the lines of each row as soon as it is measured. A system is nil if no variant needs it.
func compareApplications(systems [2]system, o options, rows []row, out io.Writer) error {
	if o.otherClient != "" {
		log.Print("applications use the driver of this command for both clusters")
	}
	for i, r := range rows {
		var contenders []*contender
		bases := 0
		for side, s := range slices.Backward(systems[:]) {
			for _, v := range chooseVariants(o.variants, r.workload, side == 1 && o.other == "") {
				contenders = append(contenders, newContender(s, v, r, fmt.Sprint(r.workload, "_", v.name, "_", i)))
				bases += side
			}
		}
		standings, err := contest(contenders, o)
		if err != nil {
			return fmt.Errorf("%v: %w", r, err)
		}
		if _, err := io.WriteString(out, applicationTable(r, standings, bases)); err != nil {
			return err
		}
	}
	return nil
}

// contest measures the contenders in alternating rounds, and checks their tables.
func contest(contenders []*contender, o options) (standings []standing, err error) {
	for _, c := range contenders {
		defer func() { err = errors.Join(err, c.close()) }()
		if err := c.prepare(); err != nil {
			return nil, fmt.Errorf("%v: %w", c, err)
		}
	}
	for _, c := range contenders {
		if _, err := c.measure(min(applicationWarmUp, o.duration/2)); err != nil {
			return nil, fmt.Errorf("%v: %w", c, err)
		}
	}
	samples, err := alternate(o.rounds, len(contenders), func(side int) (sample, error) {
		c := contenders[side]
		s, err := profiled(c.system, o, c.row.workload+"-"+c.variant.name, func() (sample, error) {
			return c.measure(o.duration)
		})
		if err != nil {
			return s, fmt.Errorf("%v: %w", c, err)
		}
		if o.verbose {
			log.Printf("%v on %v: %v; so far transactions=%d failed=%v",
				c.row, c, s, c.tally.transactions, c.tally.failed)
		}
		return s, nil
	})
	if err != nil {
		return nil, err
	}
	for i, c := range contenders {
		lost, err := c.verify()
		if err != nil {
			return nil, fmt.Errorf("%v: %w", c, err)
		}
		standings = append(standings,
			standing{c.system.name(), c.variant.title, samples[i], c.tally.failures(), lost, c.executions})
	}
	return standings, nil
}
