package tabular

import (
	"slices"
	"strconv"
	"strings"
)

// maxSpellings bounds the numbers that are kept in memory to find two texts for one of them.
const maxSpellings = 20_000

// numberKey identifies a number of a field.
type numberKey struct {
	field *field
	real  float64
	wide  int64 // an integer that a REAL does not keep
}

// spelling is the text of a number in a line.
type spelling struct {
	text string
	line int
	// part is set if it has up to three digits after the point that are not all zero, as the last part of a code has.
	part bool
}

// spellings contains the result of a search for different texts of one number in a field.
type spellings struct {
	first, second spelling // of one number; a pair that differs in zeros if there is one
	padded        spelling // a fraction that ends with zero
	incomplete    bool     // there were too many numbers to compare all
}

// checkSpellings examines whether the conversion of each field to numbers can be undone. If not, it keeps a new column
// as text, or warns.
func (p *Plan) checkSpellings(source Source) error {
	found := map[*field]*spellings{}
	for _, f := range p.fields {
		if f.decimal != 0 && f.target == nil {
			p.checkForm(f)
		}
		if f.decimal != 0 && f.traits().mayCollide() {
			found[f] = &spellings{}
		}
	}
	if len(found) == 0 {
		return nil
	}
	if err := p.searchSpellings(source, found); err != nil {
		return err
	}
	for _, f := range p.fields {
		if s := found[f]; s != nil {
			p.reportSpellings(f, s)
		}
	}
	return nil
}

// checkForm keeps a new column as text if its numbers look like codes, or do not fit into one type.
func (p *Plan) checkForm(f *field) {
	t, lists := f.traits(), f.lists
	listed := f.decimal == '.' && p.options.Decimal == 0 && !lists.other && lists.count > 0
	switch {
	case t.wide && t.real:
		f.keepText(f.wide.line, "it has fractions, and integers with more digits than a REAL keeps")
	case t.spaced && !t.real:
		f.keepText(f.filled.line, "it has spaces between digits")
	case t.style.has(bareExponent) && !t.style.has(decimalStyle):
		f.keepText(f.filled.line, "its values with an E may be codes; %s reads them as numbers", typeFlag(f, "REAL"))
	case listed && lists.count > 1 && lists.long && !lists.unordered:
		f.keepText(f.filled.line, "its values may be lists; %s reads them as numbers", typeFlag(f, "INTEGER"))
	case listed && !lists.unordered:
		p.warn(f.filled.line, "column %q is read with commas between thousands; use %s if its values are lists",
			f.name, typeFlag(f, "TEXT"))
	}
}

// searchSpellings reads the file twice: for the texts that are not the shortest of their number, and for the others.
func (p *Plan) searchSpellings(source Source, found map[*field]*spellings) error {
	seen := map[numberKey]spelling{}
	for _, collect := range []bool{true, false} {
		err := p.file.eachText(source, func(f *field, text string, line int) {
			s := found[f]
			if s == nil {
				return
			}
			text = strings.TrimSpace(text)
			n := parseNumber(text, f.decimal)
			if !n.valid || n.long || collect != (n.style&redundant != 0) {
				return
			}
			part := n.scales&0b1110 != 0 && n.style&(exponentStyle|zeroFraction) == 0
			key, this := keyOf(f, text, n), spelling{text, line, part}
			if n.style.has(trailingZero) && s.padded.line == 0 {
				s.padded = this
			}
			switch other, known := seen[key]; {
			case known && other.text != text:
				s.add(other, this)
				if this.part && !other.part {
					seen[key] = this
				}
			case known || !collect:
			case len(seen) < maxSpellings:
				this.text = strings.Clone(text) // it is a part of its whole line
				seen[key] = this
			default:
				s.incomplete = true
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keyOf returns the key of a valid number that is not long, so that its conversion cannot fail.
func keyOf(f *field, text string, n number) numberKey {
	if !n.literal {
		text = toLiteral(text, f.decimal)
	}
	key := numberKey{field: f}
	if key.real, _ = strconv.ParseFloat(text, 64); n.wide {
		key.wide, _ = strconv.ParseInt(text, 10, 64)
	}
	return key
}

func (s *spellings) add(a, b spelling) {
	if s.first.line == 0 || !s.differInZeros() && differInZeros(a, b) {
		pair := []spelling{a, b}
		slices.SortFunc(pair, func(a, b spelling) int { return a.line - b.line })
		s.first, s.second = pair[0], pair[1]
	}
}

// differInZeros reports whether two fractions differ only in their last zeros, as the versions 1.1 and 1.10 do.
func differInZeros(a, b spelling) bool {
	return a.part && b.part && strings.TrimRight(a.text, "0") == strings.TrimRight(b.text, "0")
}

func (s *spellings) differInZeros() bool { return differInZeros(s.first, s.second) }

func (p *Plan) reportSpellings(f *field, s *spellings) {
	remedy := "; " + typeFlag(f, "TEXT") + " keeps the values as they are written"
	if f.target != nil {
		remedy = ""
	}
	switch {
	case s.differInZeros() && f.target == nil:
		f.keepText(s.second.line, "%.40q here and %.40q in line %d would be the same number; %s reads them as numbers",
			s.second.text, s.first.text, s.first.line, typeFlag(f, "REAL"))
	case s.first.line > 0:
		p.warn(s.second.line, "column %q has %.40q here and %.40q in line %d, which become the same number%s",
			f.name, s.second.text, s.first.text, s.first.line, remedy)
	case f.traits().losesZeros() && f.target == nil:
		p.warn(s.padded.line, "column %q has fractions of different lengths, and %.40q loses its last zero%s",
			f.name, s.padded.text, remedy)
	case s.incomplete:
		p.warn(f.filled.line, "column %q writes its numbers in several ways, so two texts may become the same number%s",
			f.name, remedy)
	}
}
