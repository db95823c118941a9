# An example: replace the addresses, and store the token of `rsqld user add prometheus --role monitor` in the file.
scrape_configs:
  - job_name: rsqld
    scrape_interval: 15s
    scheme: https
    tls_config:
      # The CA that has signed the nodes' --http-cert, see docs/http.md. Omit it if the system trusts that CA.
      ca_file: rsqld-https-ca.crt
    authorization:
      credentials_file: rsqld-token
    static_configs:
      - targets: ["db1.example.com:4001", "db2.example.com:4001", "db3.example.com:4001"]

rule_files: [alerts.yml]
