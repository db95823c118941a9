package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

// A client with the algorithms of a browser can use the certificate, and finds its host in it.
func TestBrowserCertificate(t *testing.T) {
	browser := &tls.ClientHelloInfo{
		SupportedVersions: []uint16{tls.VersionTLS13},
		SignatureSchemes:  []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256, tls.PSSWithSHA256},
	}
	for _, host := range []string{"10.0.0.1", "::1", "db1.example.net"} {
		certificate, err := browserCertificate(host)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(certificate.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		usable, named := browser.SupportsCertificate(certificate), leaf.VerifyHostname(host)
		if usable != nil || named != nil {
			t.Errorf("%s: %v, %v", host, usable, named)
		}
	}
}
