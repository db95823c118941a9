package main

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// A libSQLClient sends queries to the libSQL API of a node, over connections of HTTP/1.1 that it keeps open.
type libSQLClient struct {
	*http.Client
	url    string
	header http.Header
}

// newLibSQLClient returns a client for a row. The caller calls CloseIdleConnections at the end.
func newLibSQLClient(address, token string, r row) *libSQLClient {
	header := http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	if level, isLevel := strings.CutPrefix(modeKeys[r.mode], "level="); isLevel {
		header.Set("X-Rsqld-Level", level)
	}
	transport := &http.Transport{
		MaxIdleConnsPerHost: r.clients,
		// The certificate of a cluster has no host name. PostgreSQL's sslmode=require checks none either.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	return &libSQLClient{&http.Client{Transport: transport}, "https://" + address + "/v3/pipeline", header}
}

// text returns the only value of a query with one integer as its parameter.
func (c *libSQLClient) text(query string, arg int) (string, error) {
	quoted, err := json.Marshal(query)
	if err != nil {
		return "", err
	}
	body, err := c.post(fmt.Appendf(nil, `{"requests":[{"type":"execute","stmt":{"sql":%s,`+
		`"args":[{"type":"integer","value":"%d"}]}},{"type":"close"}]}`, quoted, arg))
	if err != nil {
		return "", err
	}
	var pipeline struct {
		Results []struct {
			Response struct {
				Result struct{ Rows [][]struct{ Value string } }
			}
		}
	}
	if err := json.Unmarshal(body, &pipeline); err != nil {
		return "", fmt.Errorf("decoding the response %.300s: %w", body, err)
	}
	if len(pipeline.Results) > 0 {
		if rows := pipeline.Results[0].Response.Result.Rows; len(rows) == 1 && len(rows[0]) == 1 {
			return rows[0][0].Value, nil
		}
	}
	return "", fmt.Errorf("the response does not have exactly one value: %.300s", body)
}

// post returns the whole response to a pipeline, so that the connection can be used again.
func (c *libSQLClient) post(pipeline []byte) ([]byte, error) {
	request, err := http.NewRequest("POST", c.url, bytes.NewReader(pipeline))
	if err != nil {
		return nil, err
	}
	request.Header = c.header
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("requesting %s: %s: %.300s", c.url, response.Status, body)
	}
	return body, err
}
