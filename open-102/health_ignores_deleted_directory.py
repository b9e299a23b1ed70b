#!/usr/bin/env python3
"""The data directories of two of three running nodes are deleted. Right: health notices, while a backup can still save all."""
from harness import *
n1, n2, n3 = nodes = cluster(); n3.stop(); must("put", "late", "1"); n3.start(); need(is_healthy, "health")
for n in (n1, n2): shutil.rmtree(n.name)
z("put", "a", "b")
if not until(lambda: not is_healthy(), 20, 2): z("health"); fault("healthy for 20 s, although two voters have no copy on disk")
verdict("noticed")
