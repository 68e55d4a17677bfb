"""Runs steps of keystone-manage, each given as one JSON list of arguments.

Loading its modules takes longer than any step does, so it is done once, and every step runs in a child."""
import json
import os
import sys

from keystone.cmd import cli

for step in sys.argv[1:]:
    child = os.fork()
    if not child:
        cli.main(['keystone-manage'] + json.loads(step))
        sys.exit()
    if os.waitpid(child, 0)[1]:
        sys.exit('keystone-manage %s failed' % step)
