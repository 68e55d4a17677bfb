# Sends events to Nova with the client of Cyborg 17, once for each configuration file that it is given. Prints what came of
# them, a line each.
import os
import sys

import keystoneauth1.exceptions
from cyborg.common import nova_client
from cyborg.conf import CONF

for name in sys.argv[1:]:
    CONF.clear()
    CONF(["--config-file", name], project="cyborg", default_config_files=[], default_config_dirs=[])
    try:
        nova_client.NovaAPI().notify_binding("i", [("a", "completed")])
        print("sent")
    except Exception as e:
        print(type(e).__name__, str(e).replace("\n", " "))
