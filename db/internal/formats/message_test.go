package formats

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	_ "github.com/rsqld/rsqld/transport/wire/joinpb"
	_ "github.com/rsqld/rsqld/transport/wire/peerpb"
)

// messageSample is a line of a .jsonl file: a message with the names of its fields, and its encoding.
type messageSample struct {
	place   string
	message proto.Message
	encoded []byte
}

// messageSamples reads the files of testdata that match a pattern.
func messageSamples(t *testing.T, pattern string) (samples []messageSample) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", pattern+".jsonl"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("there is no testdata/%s.jsonl (%v): %s", pattern, err, advice)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		check(t, err)
		for i, line := range strings.Split(strings.TrimSpace(string(content)), "\n") {
			sample := messageSample{place: fmt.Sprintf("%s:%d", path, i+1)}
			if err := sample.parse(line); err != nil {
				t.Fatalf("%s: %v", sample.place, err)
			}
			samples = append(samples, sample)
		}
	}
	return samples
}

func (s *messageSample) parse(line string) error {
	var stored struct {
		Type    protoreflect.FullName
		Message json.RawMessage
		Hex     string
	}
	if err := json.Unmarshal([]byte(line), &stored); err != nil {
		return err
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(stored.Type)
	if err != nil {
		return err
	}
	if s.encoded, err = hex.DecodeString(stored.Hex); err != nil {
		return err
	}
	s.message = kind.New().Interface()
	return protojson.Unmarshal(stored.Message, s.message)
}

func (s messageSample) checkEncoded(t *testing.T, got []byte, err error) {
	t.Helper()
	if err != nil || !bytes.Equal(got, s.encoded) {
		t.Errorf("%s is encoded as %x (%v): %s", s.place, got, err, advice)
	}
}

func (s messageSample) checkDecoded(t *testing.T, got proto.Message, err error) {
	t.Helper()
	if err != nil || !proto.Equal(got, s.message) {
		t.Errorf("%s is decoded as %v (%v): %s", s.place, got, err, advice)
	}
}

func TestCommands(t *testing.T) {
	for version := uint32(command.FirstVersion); version <= command.Version; version++ {
		for _, sample := range messageSamples(t, fmt.Sprint("commands-", version)) {
			c := sample.message.(*commandpb.Command)
			if least := command.LeastVersion(c); least != version || c.Version != version {
				t.Errorf("%s has version %d and needs version %d, want %d", sample.place, c.Version, least, version)
			}
			encoded, err := command.Encode(c)
			sample.checkEncoded(t, encoded, err)
			decoded, err := command.Decode(sample.encoded)
			sample.checkDecoded(t, decoded, err)
		}
	}
}

// TestMessages covers the protocols, and the messages of which results, positions and archives consist.
func TestMessages(t *testing.T) {
	patterns := []string{"results-*", "position-*", "archive-*"}
	for _, protocol := range []string{identity.ProtocolSQL, identity.ProtocolPeer, identity.ProtocolJoin} {
		patterns = append(patterns, strings.ReplaceAll(protocol, "/", "-"))
	}
	for _, pattern := range patterns {
		for _, sample := range messageSamples(t, pattern) {
			encoded, err := wire.Marshal(nil, sample.message)
			sample.checkEncoded(t, encoded, err)
			decoded := sample.message.ProtoReflect().New().Interface()
			sample.checkDecoded(t, decoded, wire.Unmarshal(sample.encoded, decoded))
		}
	}
}

// TestSamplesAreComplete proves that each field and each value of an enumeration has a sample, so that none is added unnoticed.
func TestSamplesAreComplete(t *testing.T) {
	used := map[protoreflect.FullName]bool{}
	for _, sample := range messageSamples(t, "*") {
		check(t, protorange.Range(sample.message.ProtoReflect(), func(path protopath.Values) error {
			last := path.Index(-1)
			if field := last.Step.FieldDescriptor(); field != nil {
				used[field.FullName()] = true
				if number, is := last.Value.Interface().(protoreflect.EnumNumber); is {
					used[field.Enum().Values().ByNumber(number).FullName()] = true
				}
			}
			return nil
		}))
	}
	need := func(name protoreflect.FullName) {
		if strings.HasPrefix(string(name), "rsqld.") && !used[name] {
			t.Errorf("%s has no sample: unless earlier programs may ignore it, it also needs a new version number", name)
		}
	}
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		for i, fields := 0, m.Descriptor().Fields(); i < fields.Len(); i++ {
			need(fields.Get(i).FullName())
		}
		return true
	})
	protoregistry.GlobalTypes.RangeEnums(func(e protoreflect.EnumType) bool {
		for i, values := 1, e.Descriptor().Values(); i < values.Len(); i++ { // the first value is never encoded
			need(values.Get(i).FullName())
		}
		return true
	})
}
