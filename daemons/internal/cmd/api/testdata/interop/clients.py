"""Drives the official clients. Arguments are the environment of the command `openstack`, as NAME=VALUE.

Each line of input is a JSON list, and is answered with a line of JSON:

["choose", URL, MICROVERSION]  says which API the next commands use, with "" that of the catalog: null
["command", ARGUMENT, ...]     runs a command of `openstack accelerator`: {"code", "output", "errors"}
["sdk", URL, SERVICE TOKEN]    calls every method of openstacksdk's accelerator proxy, some more than once:
                               {"endpoint", "calls": [{"method", "result", "failed"}, ...], "missed": [method, ...]}
"""
import contextlib
import io
import json
import os
import sys
import types

import openstack
from openstack.accelerator.v2 import _proxy
from openstackclient import shell
from osc_lib import clientmanager

PROVIDER = '922aaf1a-3f2b-3c55-894d-3b9a39b9a80d'
INSTANCE = '99999999-0000-4000-8000-000000000002'


def choose(url, version):
    os.environ['OS_ACCELERATOR_API_VERSION'] = version
    os.environ.pop('OS_ACCELERATOR_ENDPOINT_OVERRIDE', None)
    if url:
        os.environ['OS_ACCELERATOR_ENDPOINT_OVERRIDE'] = url
    for kept in vars(clientmanager.ClientManager).values():
        if isinstance(kept, clientmanager.ClientCache):
            kept._handle = None  # it serves all commands of a process


def command(*arguments):
    output, errors = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(errors):
        code = shell.main(['accelerator', *arguments])
    return {'code': code, 'output': output.getvalue(), 'errors': errors.getvalue()}


class Recorder:
    """Calls methods of the proxy and notes what became of them."""

    def __init__(self, proxy):
        self.proxy, self.seen = proxy, []

    def __getattr__(self, name):
        def call(*args, **kwargs):
            result, failed = None, False
            try:
                result = getattr(self.proxy, name)(*args, **kwargs)
                if isinstance(result, types.GeneratorType):
                    result = list(result)
                note = self.shown(result)
            except Exception as e:
                note, failed = repr(e), True
            self.seen.append({'method': name, 'result': note, 'failed': failed})
            return result
        return call

    def shown(self, result):
        if isinstance(result, list):
            return [self.shown(r) for r in result]
        return result.to_dict(computed=False) if hasattr(result, 'to_dict') else result


def sdk(url, service_token):
    choose(url, '2.3')
    cloud = openstack.connect(accelerator_endpoint_override=url, accelerator_default_microversion='2.3')
    cloud.session.additional_headers['X-Service-Token'] = service_token
    proxy = cloud.accelerator
    call = Recorder(proxy)
    device = call.devices()[0]
    call.devices(type='GPU')
    call.get_device(device.id)
    deployable = call.deployables()[0]
    call.get_deployable(deployable.id)
    program = [{'path': '/program', 'op': 'replace', 'value': [{'image_uuid': INSTANCE}]}]
    call.patch_deployable(deployable.id, program)
    call.update_deployable(deployable.id, program)

    made = call.create_attribute(deployable_id=deployable.device_id, key='sdk', value='1')
    if made:
        proxy.delete_attribute(made.id)
    made = proxy.post('/attributes', json={'deployable_id': 1, 'key': 'sdk', 'value': '1'}).json()
    call.attributes()
    call.get_attribute(made['uuid'])
    call.delete_attribute(made['uuid'], ignore_missing=False)

    groups = [{'resources:FPGA': '1', 'trait:CUSTOM_FAKE_DEVICE': 'required'}]
    profile = call.create_device_profile(name='sdk', groups=groups)
    call.device_profiles()
    call.get_device_profile(profile.uuid)
    call.get_device_profile('sdk')

    arq = call.create_accelerator_request(device_profile_name='sdk')
    call.accelerator_requests()
    call.get_accelerator_request(arq.uuid)
    fields = {'/hostname': 'peer-host-1', '/device_rp_uuid': PROVIDER, '/instance_uuid': INSTANCE}
    call.patch_accelerator_request(arq.uuid, [{'path': p, 'op': 'add', 'value': v} for p, v in fields.items()])
    call.wait_for_status(proxy.get_accelerator_request(arq.uuid), 'Bound', attribute='state', interval=1, wait=30)
    call.update_accelerator_request(arq.uuid, [{'path': p, 'op': 'remove'} for p in fields])
    call.delete_accelerator_request(arq.uuid, ignore_missing=False)
    call.wait_for_delete(arq, interval=1, wait=30)
    call.get_accelerator_request(arq.uuid)
    call.delete_device_profile('sdk', ignore_missing=False)
    called = {c['method'] for c in call.seen}
    missed = [n for n, f in vars(_proxy.Proxy).items() if callable(f) and n[0] != '_' and n not in called]
    return {'endpoint': proxy.get_endpoint(), 'calls': call.seen, 'missed': missed}


os.environ.update(a.split('=', 1) for a in sys.argv[1:])
for line in sys.stdin:
    kind, *arguments = json.loads(line)
    print(json.dumps({'choose': choose, 'command': command, 'sdk': sdk}[kind](*arguments)), flush=True)
