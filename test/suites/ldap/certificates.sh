#!/bin/sh
# Makes a CA (ca.crt), and a certificate for localhost and 127.0.0.1 (server.crt, server.key), in the folder $1.
set -eu
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30'
$new -subj '/CN=Test CA' -keyout "$1/ca.key" -out "$1/ca.crt"
$new -subj /CN=localhost -CA "$1/ca.crt" -CAkey "$1/ca.key" -keyout "$1/server.key" -out "$1/server.crt" \
    -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -addext basicConstraints=CA:FALSE
