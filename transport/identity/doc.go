// Package identity, which is for rsqld's own use, authenticates the nodes and users of a cluster.
//
// # Model
//
// A cluster has an [Authority], which is an Ed25519 key with a certificate. Each certificate that it signs contains one
// URI that identifies the holder:
//
//	rsqld://<cluster>/<node>                     a node; cluster is 32 hexadecimal digits, node is decimal
//	rsqld://<cluster>/client/<name>?issued=42    a user, with the index of the log entry that issued the certificate
//	rsqld://<cluster>/client/<name>?role=admin   a holder of the authority's key, with role read, write or admin
//
// The certificate of the first authority contains rsqld://<cluster>, that of its successor
// rsqld://<cluster>?authority=2. A node stores its [Identity] in the directory tls/, a client stores its [Credential]
// in one file. [PrincipalOf] returns the [Principal] at the other end of a verified connection.
//
// # Verification
//
// Host names and IP addresses are not checked, so nodes may change them. Instead, both ends check each connection,
// including resumed ones ([tls.Config.VerifyConnection]): the version TLS 1.3; the validity period; a URI of this
// cluster, and of the kind that the protocol (ALPN) requires; and the holder. A member is recognised by its public key
// ([Identity.MemberKey]). Any other holder needs a chain to a trusted authority. [tls.Config.InsecureSkipVerify] is set
// because crypto/tls would require a host name; all other checks are done here.
//
//	ALPN            server certificate   client certificate
//	rsqld-peer/1    node                 node
//	rsqld-sql/1     node                 client, or none: each session then sends a token
//	rsqld-shared/1  node                 as for rsqld-sql/1
//	rsqld-join/1    node                 none: the joiner proves that it has a token or the join secret
//
// # Rotation
//
// [Authority.Successor] creates the authority that replaces another one. Until the replacement is complete, both are
// trusted ([Authorities]). The bridge is a certificate of the successor signed by the old authority: with it, clients
// that know only the old authority accept certificates of the new one. Authorities therefore have no limit for the
// length of chains. When the old authority is removed, [Identity.Trusting] refuses its certificates, and
// [Identity.Refuses] finds open connections that use them.
//
// # Joining
//
// A [Token] contains the fingerprint of the authority's certificate and a secret. The joiner compares the fingerprint
// before it sends anything ([Token.TLS]). It proves that it knows the secret with a signature that is bound to the TLS
// connection ([Token.Prove]), and never sends the secret. The cluster stores an id and a public key derived from the
// secret, which can verify proofs ([VerifyProof]) but not create them.
//
// Nodes that share a [Secret] need no token, and join without knowing the authority. Both ends then prove that they know the
// secret.
//
// # Users
//
// A client authenticates as a user with a [UserToken], of which the cluster stores a hash, or with a certificate
// ([Authority.NewUserCredential]). The cluster stores the permissions of the user and whether the credential was
// revoked. A certificate that contains a role ([Authority.NewCredential]) is valid for minutes. The admin.pem of the first
// release contains one too, but counts as a certificate of the user admin.
//
// # Renewal
//
// A node's certificate is valid for [NodeValidity] and is renewed after two thirds of that time
// ([Identity.RenewalDue]). A node that has the authority's key signs its own certificate ([Authority.Renew]). Any other
// node sends a request to a member with the join protocol, without a client certificate ([Identity.RenewalTLS]): the
// request is signed with the node's key, which the cluster knows.
//
// # Limits
//
// The package does not open connections and does not read the log. It does not revoke certificates: the table of
// members excludes removed nodes. An expired certificate is always refused.
package identity
