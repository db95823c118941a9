package pieces

import "unicode/utf8"

// size is the maximum size of a piece in bytes. It is a multiple of the three bytes that base64 encodes together.
const size = 6 << 10

// CutText returns the first piece of a text and the rest. It does not cut within a character.
func CutText(text string) (piece, rest string) {
	if len(text) <= size {
		return text, ""
	}
	for end := size; end > size-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end], text[end:]
		}
	}
	return text[:size], text[size:] // the byte there belongs to no character
}

// CutBytes returns the first piece of a value for base64, and the rest.
func CutBytes[T string | []byte](value T) (piece, rest T) {
	end := min(len(value), size)
	return value[:end], value[end:]
}
