"""The Python side of the benchmark: an echo server or a client of oslo.messaging.

usage: peer.py server URL EXCHANGE TOPIC
       peer.py client URL EXCHANGE TOPIC REQUEST_LENGTH

Both print "ready" and then answer each line of their input with a line of JSON, until it ends. The server is given any line and
prints {"calls", "cpu"} since its start; the client is given "CALLERS SECONDS", calls for so long and prints
{"calls", "seconds", "cpu"} of it. cpu is in seconds.
"""
import json
import logging
import os
import resource
import sys
import threading
import time

from oslo_config import cfg
import oslo_messaging as messaging


# The result of Cyborg's RequestContext.to_dict() without a user: every client of this benchmark sends these 21 keys.
CONTEXT = dict.fromkeys((
    'user', 'user_id', 'user_name', 'project', 'project_id', 'project_name', 'domain', 'user_domain', 'project_domain', 'system_scope',
    'auth_token', 'global_request_id', 'resource_uuid'))
CONTEXT.update(is_admin=False, is_admin_project=True, read_only=False, show_deleted=False, roles=[], service_catalog=[],
               request_id='req-7c1f9a52-83d0-4b6e-9f35-2d4e6a8b0c17', user_identity='- - - - -')


def cpu():
    used = resource.getrusage(resource.RUSAGE_SELF)
    return used.ru_utime + used.ru_stime


class Endpoint:
    target = messaging.Target(version='1.0')

    def __init__(self):
        self.calls = 0

    def echo(self, context, text):
        self.calls += 1
        return 'y' * 250


def serve(transport, topic):
    endpoint = Endpoint()
    server = messaging.get_rpc_server(transport, messaging.Target(topic=topic, server='bench'), [endpoint], executor='threading')
    server.start()
    return lambda line: {'calls': endpoint.calls, 'cpu': cpu()}


def call(transport, topic, length):
    client = messaging.get_rpc_client(transport, messaging.Target(topic=topic, version='1.0'))
    text = 'x' * length

    def measure(line):
        callers, seconds = int(line.split()[0]), float(line.split()[1])
        counts, base, begin = [0] * callers, cpu(), time.time()
        end = begin + seconds

        failures = []

        def work(n):
            try:
                while time.time() < end:
                    client.call(CONTEXT, 'echo', text=text)
                    counts[n] += 1
            except Exception as e:
                failures.append(e)

        threads = [threading.Thread(target=work, args=(n,)) for n in range(callers)]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        if failures:
            raise failures[0]
        return {'calls': sum(counts), 'seconds': time.time() - begin, 'cpu': cpu() - base}

    return measure


def main():
    logging.disable(logging.WARNING)  # the pool of sending connections is meant to be exhausted here
    role, url, exchange, topic = sys.argv[1:5]
    conf = cfg.CONF
    conf([], project='bench')
    messaging.set_transport_defaults(exchange)
    transport = messaging.get_rpc_transport(conf, url=url)
    answer = serve(transport, topic) if role == 'server' else call(transport, topic, int(sys.argv[5]))
    print('ready', flush=True)
    for line in sys.stdin:
        print(json.dumps(answer(line)), flush=True)
    os._exit(0)


main()
