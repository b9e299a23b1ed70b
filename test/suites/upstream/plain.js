// SPDX-License-Identifier: Apache-2.0
//
// The tests of the npm package etcd3 want TLS. They are about calls, so this replaces it by plain connections.
const grpc = require(process.cwd() + '/node_modules/@grpc/grpc-js');
const net = require('net');
const tls = require('tls');

grpc.credentials.createSsl = () => grpc.credentials.createInsecure();
tls.createServer = (_, serve) => net.createServer(serve);
tls.connect = (port, host, _, connected) => net.connect(port, host, connected);
tls.createSecureContext = () => ({});
