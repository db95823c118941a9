package repl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/peterh/liner"
)

// Terminal is the Editor for a terminal, which must be standard input and output.
type Terminal struct {
	liner    *liner.State
	history  *History
	folds    folds
	keyboard *keyboard
	plain    bool   // the terminal cannot edit a line
	restore  func() // result of saveWithoutPaste
	columns  int    // the width of the terminal when liner last measured it

	forgetInterrupts func() // of the shell that reads the lines

	held   string // pasted text before the line of the editor
	indent string // begins the line of the editor, and stands for the tabs at the end of held
	pasted *block // has ended the prompt; nil if the user has
	last   string // the line of the editor when the user pressed Ctrl-C
}

// NewTerminal returns an Editor that controls the terminal until Close. It calls complete when the user presses Tab.
func NewTerminal(history *History, complete func(line string, pos int) (head string, completions []string, tail string)) (*Terminal, error) {
	t := &Terminal{history: history, folds: folds{}, plain: !liner.TerminalSupported(), restore: saveWithoutPaste()}
	t.keyboard = &keyboard{terminal: os.Stdin}
	t.forgetInterrupts = func() {}
	if t.plain {
		t.liner = liner.NewLiner()
		return t, nil
	}
	input, err := t.keyboard.open(t.restore)
	if err != nil {
		return nil, err
	}
	// liner reads from the file that os.Stdin refers to at this moment, and has no parameter for it.
	terminal := os.Stdin
	os.Stdin = input
	t.liner = liner.NewLiner()
	os.Stdin = terminal
	t.columns, _ = terminalSize()
	if err := keepOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("setting the mode of the terminal: %w", err), t.liner.Close())
	}
	t.liner.SetCtrlCAborts(true)
	t.liner.SetMultiLineMode(true)
	t.liner.SetTabCompletionStyle(liner.TabPrints)
	t.liner.SetWordCompleter(func(line string, pos int) (string, []string, string) {
		runes := []rune(line)
		return t.tab(complete, string(runes[:pos]), string(runes[pos:]))
	})
	for _, entry := range history.Entries() {
		t.liner.AppendHistory(t.folds.show(recalled(entry)))
	}
	return t, nil
}

// tab handles a tab at the cursor between two parts of the editor's line: the key, a pasted one, or that of blockKeys
// or abortKeys.
func (t *Terminal) tab(complete liner.WordCompleter, before, after string) (string, []string, string) {
	if t.keyboard.isAborting() {
		t.last = before + after
		return before, nil, after
	}
	if before, isBlock := strings.CutSuffix(before, blockMark); isBlock {
		t.insertBlock(before, after)
		return "", t.pasted.layout().shown[:1], ""
	}
	if isPasted() {
		return before, []string{literal([]byte("\t"))}, after
	}
	text := strings.ToValidUTF8(t.held+unliteral(before), "?")
	head, completions, _ := complete(text+unliteral(after), utf8.RuneCountInString(text))
	head, isEditable := strings.CutSuffix(before, literal([]byte(strings.TrimPrefix(text, head))))
	if !isEditable {
		return before, nil, after
	}
	for i, completion := range completions {
		completions[i] = literal([]byte(completion))
	}
	return head, completions, after
}

// textOf returns the text that the editor's line, or its beginning, adds to the held one.
func (t *Terminal) textOf(line string) (string, error) {
	return t.folds.text(strings.TrimPrefix(line, t.indent))
}

// insertBlock takes the block of the keyboard, which belongs between two parts of the editor's line.
func (t *Terminal) insertBlock(before, after string) {
	text, err := t.textOf(before)
	t.pasted = newBlock(text, t.keyboard.takeBlock(), after)
	t.pasted.err = errors.Join(t.pasted.err, err)
}

// Prompt reads a line. Pasted text may contain several lines, separated by line feeds.
func (t *Terminal) Prompt(prompt string) (string, error) {
	if t.plain {
		return withoutCutLine(t.readPlain(prompt))
	}
	line, err := t.readEdited(prompt)
	// From here on, Ctrl-C is a signal again. One that has come as a key would wait until the line has run.
	if err == nil && t.keyboard.takeAbort() {
		fmt.Println("^C")
		return line, ErrAborted
	}
	return line, err
}

// readEdited is Prompt for a terminal that can edit a line.
func (t *Terminal) readEdited(prompt string) (string, error) {
	defer saveWithoutPaste()()
	isNarrow := t.isNarrow(prompt)
	if !isNarrow { // without the line editor, nothing would act on these keys
		disableSignalKeys()
	}
	// An interrupt from before the line was typed must not keep it from running. One that has followed it must.
	if isNarrow || !t.keyboard.hasInput() {
		defer t.forgetInterrupts()
	}
	fmt.Print(pasteModeOn)
	t.held, t.indent = "", ""
	for before, after := "", ""; ; {
		line, err := t.edit(prompt, before, after)
		switch {
		case errors.Is(err, ErrAborted):
			text, invalid := t.textOf(t.last)
			if invalid != nil {
				return t.held, err
			}
			return t.held + text, err
		case err != nil:
			return "", err
		case t.pasted == nil:
			text, err := t.textOf(line)
			if err == nil {
				return t.held + text, nil
			}
			fmt.Printf("error: %v\n", err)
			before, after = line, ""
		case t.pasted.err != nil:
			fmt.Printf("error: %v\n", t.pasted.err)
			return "", ErrAborted // the statement must not run without this part
		default:
			l := t.pasted.layout()
			for _, line := range l.shown[1:] { // the editor has shown the first one
				fmt.Println(promptMore + line)
			}
			t.held += strings.TrimSuffix(t.pasted.text, l.editable)
			t.indent = l.indent
			prompt, before, after = promptMore, l.indent+literal([]byte(l.editable)), t.pasted.tail
		}
	}
}

// edit runs the line editor with the cursor between two texts, until Enter or a block ends the line.
func (t *Terminal) edit(prompt, before, after string) (string, error) {
	t.pasted = nil
	t.last = ""
	isNarrow := t.isNarrow(prompt)
	line, err := t.keyboard.serve(func() (string, error) {
		if isNarrow {
			return t.readPlain(prompt)
		}
		defer func() { t.columns, _ = terminalSize() }()
		return t.liner.PromptWithSuggestion(prompt, before+after, utf8.RuneCountInString(before))
	})
	if errors.Is(err, liner.ErrPromptAborted) {
		return "", ErrAborted
	}
	// In a very narrow terminal, the editor neither interprets keys nor accepts a text to edit.
	if typed, isBlock := strings.CutSuffix(line+"\n", blockKeys); isBlock {
		t.insertBlock(typed, "")
		t.pasted.isReadOnly = true
		t.pasted.err = cmp.Or(t.pasted.err, checkPlain(t.pasted.text))
		return line, err
	}
	if isNarrow {
		return withoutCutLine(line, err)
	}
	return line, err
}

// isNarrow reports whether the terminal leaves too little room after a prompt to edit a line.
func (t *Terminal) isNarrow(prompt string) bool {
	return t.columns < utf8.RuneCountInString(prompt)+minEditColumns
}

// Remember adds an entry to the history and its file.
func (t *Terminal) Remember(entry string) error {
	entry = strings.TrimSpace(entry)
	t.offer(entry)
	return t.history.Add(entry)
}

// offer lets the user recall an entry until the shell ends.
func (t *Terminal) offer(entry string) {
	if entry != "" && len(entry) <= historyBytes && !t.plain {
		t.liner.AppendHistory(t.folds.show(recalled(entry)))
	}
}

// Lend implements Options.Lend.
func (t *Terminal) Lend(run func() error) error {
	mode, err := liner.TerminalMode()
	if err != nil {
		return run() // it is no terminal that has modes
	}
	t.restore()
	return errors.Join(run(), mode.ApplyMode())
}

// Close restores the previous mode of the terminal.
func (t *Terminal) Close() error { return t.liner.Close() }
