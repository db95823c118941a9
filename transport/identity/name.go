package identity

import (
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/raft"
)

// Cluster is the random id of a cluster. It is printed as 32 hexadecimal digits (%x).
type Cluster = [16]byte

// Role contains the permissions of a client. A higher role includes the lower ones.
type Role uint8

const (
	// RoleMonitor permits reading the health and the metrics of the cluster, and no row or statement.
	RoleMonitor Role = iota + 1
	// RoleRead also permits statements that only read.
	RoleRead
	// RoleWrite permits all statements.
	RoleWrite
	// RoleAdmin also permits administrative commands.
	RoleAdmin
)

var roles = map[Role]string{RoleMonitor: "monitor", RoleRead: "read", RoleWrite: "write", RoleAdmin: "admin"}

func (r Role) String() string {
	if text, known := roles[r]; known {
		return text
	}
	return fmt.Sprintf("Role(%d)", uint8(r))
}

// Stored returns the number of a role in databases, log entries and messages. RoleMonitor has the number 0, to which a
// release without this role grants nothing. A token stores 0 if it has no role of its own, so it cannot have that one.
func (r Role) Stored() uint8 { return uint8(r - RoleMonitor) }

// StoredRole is the inverse of [Role.Stored].
func StoredRole(number uint8) Role { return RoleMonitor + Role(number) }

// ParseTokenRole is [ParseRole] for the role that limits a token.
func ParseTokenRole(text string) (Role, error) {
	role, err := ParseRole(text)
	if role == RoleMonitor {
		return 0, errors.New("only a user can have the role monitor, and not a single token: add a user with this role")
	}
	return role, err
}

// ParseRole is the inverse of [Role.String].
func ParseRole(text string) (Role, error) {
	for role, known := range roles {
		if text == known {
			return role, nil
		}
	}
	return 0, fmt.Errorf("unknown role %q: use monitor, read, write or admin", text)
}

// maxName bounds the name of a client in bytes.
const maxName = 64

// Principal is the node or the client at the other end of a connection.
type Principal struct {
	Name string  // name of the client; "node 3" for a node
	Node raft.ID // zero for a client
	// Role is RoleAdmin for a node. For a client it is the role in its certificate, which only a holder of the
	// authority's key can create. Zero means that the cluster determines the permissions of the user.
	Role Role
	// Issued is the index of the log entry that issued the certificate of a client.
	Issued raft.Index
}

func (p Principal) String() string {
	if p.Node != 0 {
		return p.Name
	}
	return fmt.Sprintf("client %q", p.Name)
}

// errCertificate is wrapped by errors about a certificate that this package does not issue.
var errCertificate = errors.New("not an rsqld certificate")

func clusterURI(cluster Cluster) *url.URL {
	return &url.URL{Scheme: "rsqld", Host: hex.EncodeToString(cluster[:])}
}

// authorityURI returns the URI of an authority. That of the first one has no number.
func authorityURI(cluster Cluster, number uint64) *url.URL {
	u := clusterURI(cluster)
	if number > 1 {
		u.RawQuery = authorityQuery + strconv.FormatUint(number, 10)
	}
	return u
}

const authorityQuery = "authority="

func nodeURI(cluster Cluster, node raft.ID) *url.URL {
	u := clusterURI(cluster)
	u.Path = "/" + strconv.FormatUint(uint64(node), 10)
	return u
}

func clientURI(cluster Cluster, name, query string) *url.URL {
	u := clusterURI(cluster)
	u.Path = "/client/" + name
	u.RawQuery = query
	return u
}

// CheckName returns an error for user names that a URI cannot represent exactly or that would be misleading in logs.
func CheckName(name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("client name %q has %d bytes, but 1 to %d are allowed", name, len(name), maxName)
	}
	for _, r := range name {
		if !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.@", r)) {
			return fmt.Errorf("client name %q contains %q: only letters, digits and - _ . @ are allowed", name, r)
		}
	}
	return nil
}

// authorityOf returns the cluster and the number of an authority's certificate.
func authorityOf(ca *x509.Certificate) (cluster Cluster, number uint64, err error) {
	if !ca.IsCA || len(ca.URIs) != 1 || ca.URIs[0].Path != "" {
		return cluster, 0, fmt.Errorf("%w: %q is not the authority of a cluster", errCertificate, ca.Subject)
	}
	number = 1
	if query := ca.URIs[0].RawQuery; query != "" {
		if number, err = strconv.ParseUint(strings.TrimPrefix(query, authorityQuery), 10, 64); err != nil || authorityURI(cluster, number).RawQuery != query {
			return cluster, 0, fmt.Errorf("%w: %q is not the number of an authority", errCertificate, query)
		}
	}
	cluster, err = parseCluster(ca.URIs[0])
	return cluster, number, err
}

func parseCluster(u *url.URL) (cluster Cluster, err error) {
	id, err := hex.DecodeString(u.Host)
	if u.Scheme != "rsqld" || err != nil || len(id) != len(cluster) || u.Host != strings.ToLower(u.Host) || u.User != nil || u.Fragment != "" {
		return cluster, fmt.Errorf("%w: it is for %q, not for rsqld://CLUSTER", errCertificate, u)
	}
	return Cluster(id), nil
}

// holder returns the cluster and the holder in a certificate that is not that of an authority. It does not verify the
// certificate.
func holder(certificate *x509.Certificate) (Cluster, Principal, error) {
	if certificate.IsCA || len(certificate.URIs) != 1 {
		return Cluster{}, Principal{}, fmt.Errorf("%w: %q has %d URIs instead of one", errCertificate, certificate.Subject, len(certificate.URIs))
	}
	u := certificate.URIs[0]
	cluster, err := parseCluster(u)
	if err != nil {
		return Cluster{}, Principal{}, err
	}
	principal, err := parsePrincipal(u)
	if err != nil {
		return Cluster{}, Principal{}, fmt.Errorf("%w: it is for %q: %w", errCertificate, u, err)
	}
	if isFirstAdmin(certificate, principal) {
		principal.Role = 0
	}
	return cluster, principal, nil
}

// isFirstAdmin reports whether a certificate is the admin.pem of the first release, which contains a role and is valid for years.
// It counts as a certificate of the user admin that was issued at index 0, so it can be revoked. Only a cluster that was
// converted from that release has a user who is old enough for it.
func isFirstAdmin(certificate *x509.Certificate, p Principal) bool {
	return p.Name == "admin" && p.Role == RoleAdmin && certificate.NotAfter.Sub(certificate.NotBefore) >= clientValidity
}

func parsePrincipal(u *url.URL) (Principal, error) {
	if name, client := strings.CutPrefix(u.Path, "/client/"); client {
		if err := CheckName(name); err != nil {
			return Principal{}, err
		}
		if query, is := strings.CutPrefix(u.RawQuery, "issued="); is {
			index, err := strconv.ParseUint(query, 10, 64)
			if err != nil || strconv.FormatUint(index, 10) != query {
				return Principal{}, fmt.Errorf("%q is not the index of a log entry", query)
			}
			return Principal{Name: name, Issued: raft.Index(index)}, nil
		}
		query, isRole := strings.CutPrefix(u.RawQuery, "role=")
		if !isRole {
			return Principal{}, errors.New("a client's URI ends in ?issued=INDEX or ?role=ROLE")
		}
		role, err := ParseRole(query)
		if err != nil {
			return Principal{}, err
		}
		return Principal{Name: name, Role: role}, nil
	}
	digits := strings.TrimPrefix(u.Path, "/")
	id, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || id == 0 || strconv.FormatUint(id, 10) != digits || u.RawQuery != "" {
		return Principal{}, errors.New("a node's URI ends in /ID")
	}
	return nodePrincipal(raft.ID(id)), nil
}

func nodePrincipal(node raft.ID) Principal {
	return Principal{Name: fmt.Sprintf("node %d", node), Role: RoleAdmin, Node: node}
}
