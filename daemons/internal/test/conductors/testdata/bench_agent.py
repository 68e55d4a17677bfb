"""Runs one period of Cyborg 17's agent for each line of input. Usage: SYSFS CONFIG"""
import os
import sys

sysfs, config = sys.argv[1:]
# lspci reads the simulated tree, and the rest of the chroot keeps its /sys.
os.makedirs(sysfs + '/bin', exist_ok=True)
with open(sysfs + '/bin/lspci', 'w') as wrapper:
    wrapper.write(f'#!/bin/sh\nexec /usr/bin/lspci -O sysfs.path={sysfs}/bus/pci "$@"\n')
os.chmod(sysfs + '/bin/lspci', 0o755)
os.environ['PATH'] = sysfs + '/bin:' + os.environ['PATH']

import cyborg.cmd  # noqa: E402
import cyborg.privsep  # noqa: E402
from cyborg import context  # noqa: E402
from cyborg.agent.resource_tracker import ResourceTracker  # noqa: E402
from cyborg.common import service  # noqa: E402
from cyborg.conductor.rpcapi import ConductorAPI  # noqa: E402
from cyborg.conf import CONF  # noqa: E402

service.prepare_service(['cyborg-agent', '--config-file', config, '--log-file', config + '.log'])
cyborg.privsep.sys_admin_pctxt.set_client_mode(False)
tracker = ResourceTracker(CONF.host, ConductorAPI())
print('ready', flush=True)
for _ in sys.stdin:
    tracker.update_usage(context.get_admin_context())
    print('true', flush=True)
print('true', flush=True)
os._exit(0)
