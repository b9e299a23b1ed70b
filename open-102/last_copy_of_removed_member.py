#!/usr/bin/env python3
"""A group of one moves from n1 to n2, and n2 loses its disk. n1 has the only copy. Right: health points to it, and
`destroy GROUP PEER` needs --force."""
from harness import *
n1, n2 = nodes = cluster(size=1, spare=1); use(nodes)
must("replace", "kv", n1.peer, n2.peer); need(lambda: role(n1) == "removed", "the removal"); n2.wipe().start()
if n1.peer not in z("health").text: fault("health does not name the only copy")
if z("destroy", "kv", n1.peer).code == 0: fault("the only copy was deleted without --force")
verdict("kept")
