# Three nodes with TLS and an admin password, on one machine. See docs/deployment.md.
name: rkv

x-container: &container
  build: .
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    secrets: { condition: service_completed_successfully }
  environment:
    RKV_BOOTSTRAP: 1=rkv1:7413,2=rkv2:7413,3=rkv3:7413
    RKV_TLS_CA_FILE: /etc/rkv/ca.crt
    RKV_TLS_CERT_FILE: /etc/rkv/node.crt
    RKV_TLS_KEY_FILE: /etc/rkv/node.key
    RKV_ADMIN_PASSWORD_FILE: /etc/rkv/admin-password
    # For the CLI in the container.
    RKV_CACERT: /etc/rkv/ca.crt
    RKV_PASSWORD_FILE: /etc/rkv/admin-password
  healthcheck:
    test:
      - CMD
      - env
      - NODE_EXTRA_CA_CERTS=/etc/rkv/ca.crt
      - node
      - -e
      # Podman splits arguments at spaces.
      - fetch('https://127.0.0.1:7412/readyz').then(({ok})=>process.exit(Number(!ok)))
    interval: 5s
    timeout: 5s
    start_period: 2m

services:
  # Creates the certificates and the password on the first start.
  secrets:
    <<: *container
    entrypoint: [sh, -ec]
    command:
      - |
        cd /etc/rkv
        umask 077
        [ -f ca.crt ] || rkv cert ca --dir .
        [ -f node.crt ] || rkv cert node node --dir . --host rkv1 --host rkv2 --host rkv3
        [ -s admin-password ] || node -p 'crypto.randomBytes(24).toString("hex")' > admin-password
    volumes: ['secrets:/etc/rkv']
  rkv1:
    <<: *node
    command: [serve, --node-id=1, --advertise-host=rkv1]
    volumes: ['data1:/var/lib/rkv', 'secrets:/etc/rkv:ro']
    ports: ['127.0.0.1:7410-7412:7410-7412']
  rkv2:
    <<: *node
    command: [serve, --node-id=2, --advertise-host=rkv2]
    volumes: ['data2:/var/lib/rkv', 'secrets:/etc/rkv:ro']
    ports: ['127.0.0.1:7420-7422:7410-7412']
  rkv3:
    <<: *node
    command: [serve, --node-id=3, --advertise-host=rkv3]
    volumes: ['data3:/var/lib/rkv', 'secrets:/etc/rkv:ro']
    ports: ['127.0.0.1:7430-7432:7410-7412']

volumes:
  secrets:
  data1:
  data2:
  data3:
