"""Runs the cases of oslo_interop_test.go through Cyborg and the oslo libraries."""
import json
import logging
import os
import pathlib
import sys
import tempfile
import time
import types

import webob
from oslo_config import cfg


def write(root, files, mtime):
    for name, text in (files or {}).items():
        path = pathlib.Path(root, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode())
        os.utime(path, (mtime, mtime))


def policy(request):
    from cyborg import policies
    from cyborg.api import hooks
    from cyborg.common import authorize_wsgi

    def context(headers):
        state = types.SimpleNamespace(request=webob.Request.blank('/', {'HTTP_' + k: v for k, v in headers.items() if v}))
        hooks.ContextHook([]).before(state)
        return state.request.context

    def allows(rule, caller):
        credentials = dict(caller.to_policy_values(), is_admin=caller.is_admin)
        target = {'project_id': caller.project_id, 'user_id': caller.user_id}
        try:
            return authorize_wsgi.authorize(rule, target, credentials, do_raise=True)
        except Exception:  # Cyborg answers 403 after any exception
            return False

    callers = [context(headers) for headers in request['callers']]
    rules = [r.name for r in policies.list_policies() if r.name.startswith('cyborg:')]
    search_path, results = cfg._get_config_dirs, {}
    os.environ['HOME'] = '/home'
    for name, case in request['cases'].items():
        with tempfile.TemporaryDirectory() as root:
            cfg._get_config_dirs = lambda project=None: [root + d for d in search_path(project)]
            write(root, case['Files'], time.time())
            authorize_wsgi.CONF, authorize_wsgi._ENFORCER = cfg.ConfigOpts(), None
            authorize_wsgi.CONF(case['Args'].replace('=', f'={root}/').split(), project='cyborg')
            allows(rules[0], callers[0])
            write(root, case['Changes'], time.time() + 10)
            allows(rules[0], callers[0])  # the one request that finds invalid YAML fails
            results[name] = {rule: [allows(rule, caller) for caller in callers] for rule in rules}
    return results


def yaml(texts):
    from oslo_policy.policy import parse_file_contents

    def as_json(text):
        try:
            return json.dumps(parse_file_contents(text))
        except ValueError:
            return ''

    return [as_json(text) for text in texts]


def cors(cases):
    from oslo_middleware.cors import CORS

    results = []
    for case in cases:
        with tempfile.TemporaryDirectory() as root:
            write(root, {'c': '[cors]\n' + case['Options']}, 0)
            conf = cfg.ConfigOpts()
            conf(['--config-file', root + '/c'])
        headers = dict(zip(case['Headers'][::2], case['Headers'][1::2]))
        response = webob.Request.blank('/', method=case['Method'], headers=headers).get_response(CORS(webob.Response(), conf))
        results.append({name: [value] for name, value in response.headerlist})
    return results


logging.disable()
json.dump({'policy': policy, 'yaml': yaml, 'cors': cors}[sys.argv[1]](json.load(sys.stdin)), sys.stdout)
