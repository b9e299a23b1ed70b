# SPDX-License-Identifier: Apache-2.0
#
# Starts, stops and waits for real processes on this machine. test/system, test/suites and bench/ share it: their
# scripts add tools/ to sys.path.
#
#   programs      where zraftd is, and how etcd and other programs in Go are built
#   ports, wait   free ports; polling with a deadline
#   nodes         one process: zraftd, a program with the flags of etcd, or any other server
#   memory        caps for the memory of a node, and its peak
#   cluster       nodes that run while a `with` block does
#   etcd_cluster  three nodes that serve the etcd API, and their leader
#   etcd_json     calls of that API in JSON
#   clients       clients with etcd's library for Go, from load/
