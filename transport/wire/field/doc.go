// Package field, which is kept for compatibility, encodes and decodes protobuf messages field by field.
//
// A [Reader] decodes the fields of one message in ascending order of their numbers, as package proto encodes them: each
// field at most once, and no unknown fields. Its users handle one fixed form and pass all other messages to package
// proto, so that both always return the same result. Field numbers must be below 16, so that tags have one byte. A Reader
// does not know the types of fields, and does not check whether strings are valid UTF-8. Its users do.
//
// A [Writer] produces the same data as package proto if its user appends the fields in ascending order, then the field of
// a oneof, then unknown fields.
//
// Source: protobuf.dev/programming-guides/encoding.
//
// Deprecated: use the generated messages with package proto.
package field
