// Package pieces cuts large values into pieces that can be encoded one after the other. JSON needs up to six bytes for one byte
// of a text, so an encoder must send or count its output before it has encoded a whole value.
//
// The encodings of the pieces, joined, are the encoding of the value. The package itself encodes nothing.
package pieces
