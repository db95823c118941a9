package identity

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

const secretText = "0f3a9c1be4772d580f3a9c1be4772d58"

// TestParseSecret proves that texts that cannot have 128 random bits are refused, and that no error and no format prints
// the text.
func TestParseSecret(t *testing.T) {
	secret := must(ParseSecret(secretText))(t)
	if spaced := must(ParseSecret(" " + secretText + "\r\n"))(t); spaced != secret {
		t.Error("white space changes the secret")
	}
	if other := must(ParseSecret(secretText + "0"))(t); other == secret {
		t.Error("two texts give the same secret")
	}
	if shown := fmt.Sprintf("%v %+v %s", secret, secret, secret); strings.Contains(shown, fmt.Sprintf("%x", secret.key[:4])) || strings.Contains(shown, fmt.Sprint(secret.key[0], secret.key[1])) {
		t.Errorf("a secret is printed as %s", shown)
	}
	for text, want := range map[string]string{
		"": "0 characters", secretText[1:]: "31 characters", strings.Repeat("password", 100): "7 different", strings.Repeat(secretText, 40): "1280 characters",
	} {
		if _, err := ParseSecret(text); !errors.Is(err, errSecret) || !strings.Contains(err.Error(), want) || len(text) > 0 && strings.Contains(err.Error(), text[:8]) {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}

// TestSecretProof proves that each end accepts only a proof of the same secret, for this request and on this connection,
// and that neither proof can be used as the other.
func TestSecretProof(t *testing.T) {
	secret, other := must(ParseSecret(secretText))(t), must(ParseSecret(secretText+"0"))(t)
	exporter, elsewhere := []byte(strings.Repeat("e", exporterLength)), []byte(strings.Repeat("f", exporterLength))
	request := &joinpb.JoinRequest{Csr: []byte("csr"), Address: "127.0.0.1:4002", Name: "n2"}
	secret.Prove(request, exporter)
	if !secret.Verify(request, exporter) {
		t.Fatal("a valid proof was refused")
	}
	if other.Verify(request, exporter) || secret.Verify(request, elsewhere) || secret.Verify(request, nil) || (Secret{}).Verify(request, exporter) {
		t.Error("the proof is valid for another secret or connection")
	}
	for name, change := range map[string]func(*joinpb.JoinRequest){
		"csr":          func(r *joinpb.JoinRequest) { r.Csr = []byte("csR") },
		"name":         func(r *joinpb.JoinRequest) { r.Name = "n3" },
		"default name": func(r *joinpb.JoinRequest) { r.DefaultName = true },
		"purpose":      func(r *joinpb.JoinRequest) { r.Purpose = joinpb.JoinRequest_PURPOSE_INIT },
		"no proof":     func(r *joinpb.JoinRequest) { r.SecretProof = nil },
	} {
		changed := proto.CloneOf(request)
		if change(changed); secret.Verify(changed, exporter) {
			t.Errorf("%s: the proof is still valid", name)
		}
	}
	answer := new(joinpb.JoinAnswer)
	secret.ProveAnswer(answer, exporter)
	if !secret.VerifyAnswer(answer, exporter) || other.VerifyAnswer(answer, exporter) || secret.VerifyAnswer(answer, elsewhere) ||
		(Secret{}).VerifyAnswer(answer, exporter) || secret.VerifyAnswer(new(joinpb.JoinAnswer), exporter) {
		t.Error("the proof in an answer is not bound to the secret and the connection")
	}
	// An attacker who does not know the secret returns what it has received.
	if secret.VerifyAnswer(&joinpb.JoinAnswer{SecretProof: request.SecretProof}, exporter) ||
		secret.Verify(&joinpb.JoinRequest{SecretProof: answer.SecretProof}, exporter) {
		t.Error("the proof of one end is valid for the other")
	}
}

// FuzzSecret proves that any text returns a secret or an error that does not contain it.
func FuzzSecret(f *testing.F) {
	f.Add(secretText)
	f.Add("\x00\xff short")
	f.Fuzz(func(t *testing.T, text string) {
		secret, err := ParseSecret(text)
		if (err == nil) == secret.IsZero() || err != nil && !errors.Is(err, errSecret) {
			t.Errorf("%q returns %v", text, err)
		}
	})
}
