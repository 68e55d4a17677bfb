# Shows requests to Cyborg's authentication: the middleware, and the hook that makes the request context. Argument: a
# configuration file. Reads a JSON list of [method, path, {header: value}] and writes a JSON list with the context for
# each request, null for one that is refused.
import json
import sys
import types

import webob
from cyborg.api import hooks
from cyborg.api.middleware import auth_token
from cyborg.common import config, service_token_utils

config.parse_args(["cyborg-api", "--config-file", sys.argv[1]], default_config_files=[])


@webob.dec.wsgify
def show(request):
    state = types.SimpleNamespace(request=request)
    hooks.ContextHook([]).before(state)
    context = state.request.context
    text = dict(context.to_dict(), service=service_token_utils.is_service_request(context))
    return webob.Response(json=text)


app = auth_token.AuthTokenMiddleware.factory({})(show)
answers = []
for method, path, headers in json.load(sys.stdin):
    answer = webob.Request.blank(path, method=method, headers=headers).get_response(app)
    if answer.status_int not in (200, 401):
        raise SystemExit(f"{method} {path}: {answer.status} {answer.text}")
    answers.append(answer.json if answer.status_int == 200 else None)
json.dump(answers, sys.stdout)
