#!/usr/bin/env python3
"""A group of two. `replace P P` is killed, and repeated with --if-needed. Right: P keeps its priority."""
from harness import *
n1, n2 = cluster(size=2); must("transfer", "kv", n1.peer); must("prioritize", "kv", n2.peer, 0)
for delay in range(10, 200, 4):
    child = z_begin("replace", "kv", n2.peer, n2.peer); time.sleep(delay / 1000); child.kill(); finish(child, True)
    time.sleep(0.2); must("replace", "kv", n2.peer, n2.peer, "--if-needed"); m = members()[n2.peer]
    if (m["priority"], m["member"]) != (0, "voter"): fault(f"killed after {delay} ms: {m['member']}, priority {m['priority']}"); break
verdict("kept")
