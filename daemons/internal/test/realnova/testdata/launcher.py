"""Starts and signals Nova's programs on HTTP request. Usage: launcher.py PORT DIRECTORY PROGRAM

Importing Nova takes longer than starting a service, so this process imports it once and forks each program.
They all use eventlet or threads, whichever is the default of PROGRAM in the installed release."""
import gc
import importlib
import sys

PORT, DIRECTORY, PROGRAM = int(sys.argv[1]), sys.argv[2], sys.argv[3]

gc.disable()
importlib.import_module('nova.cmd.' + PROGRAM)  # this comes first, because eventlet patches the standard library

import contextlib
import http.server
import inspect
import json
import os
import signal
import socketserver
import traceback
from wsgiref import simple_server

import psutil
from nova import monkey_patch, objects, service

monkey_patch.patch = lambda **_: None  # every program calls it again
objects.register_all()

# The managers are left out because they read options at import time.
own_modules = ('nova.compute.resource_tracker', 'nova.virt.fake') if PROGRAM == 'compute' else ('pymysql',)
for module in ('nova.compute.api', 'oslo_messaging._drivers.impl_rabbit', *own_modules):
    importlib.import_module(module)
gc.freeze()
gc.enable()

USES_EVENTLET = 'eventlet' in sys.modules and sys.modules['eventlet'].patcher.is_monkey_patched('thread')
children = {}


class APIServer(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    request_queue_size = 64


def serve_without_workers(server, serve=service.serve, **_):
    options = {'no_fork': True} if 'no_fork' in inspect.signature(serve).parameters else {}  # Nova 31 lacks it
    serve(server, workers=1, **options)


def run_program(program, configs, args, env):
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if USES_EVENTLET:  # the inherited hub shares its epoll descriptor with the launcher
        sys.modules['eventlet'].hubs.use_hub()
    os.environ.update(env or {}, OS_NOVA_CONFIG_DIR=DIRECTORY)
    sys.argv = ['nova-' + program]
    if program == 'api':
        os.environ['OS_NOVA_CONFIG_FILES'] = ';'.join(['nova-paste.ini', *configs])
        from nova.wsgi.osapi_compute import application
        return simple_server.make_server('127.0.0.1', int(env['PORT']), application, APIServer).serve_forever()
    if program == 'compute':
        import virt_driver
        virt_driver.install(env['HYPERVISOR'], env['PERIODIC_TASK'])
    if 'FORK_WORKERS' not in os.environ:  # one process per service starts faster
        service.serve = serve_without_workers
    sys.argv += ['--config-file=' + path for path in configs] + (args or [])
    return importlib.import_module('nova.cmd.' + program).main()


def signal_service(name, number):
    """Sends SIGKILL, SIGSTOP or SIGCONT to a service, and then to its workers."""
    service_process = psutil.Process(children[name])
    service_process.suspend()  # it must not fork a worker after the list is made
    for process in [service_process, *service_process.children(recursive=True)]:
        with contextlib.suppress(psutil.NoSuchProcess):
            process.send_signal(number)


def exit_with_services(*_):
    """A service with workers starts a session of its own, so it would survive the launcher's process group."""
    for name in children:
        signal_service(name, signal.SIGKILL)
    os._exit(0)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers['Content-Length'])))
        result = getattr(self, self.path[1:])(**request)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({'result': result}).encode())

    def start(self, name, **program):
        children[name] = os.fork()
        if children[name]:
            return
        try:
            log = os.open(f'{DIRECTORY}/nova-{name}.log', os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
            os.dup2(log, 1)
            os.dup2(log, 2)
            os._exit(run_program(**program) or 0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)

    def wait(self, name):
        return os.waitstatus_to_exitcode(os.waitpid(children.pop(name), 0)[1])

    def kill(self, name):
        if name in children:
            signal_service(name, signal.SIGKILL)
            self.wait(name)

    def pause(self, name):
        signal_service(name, signal.SIGSTOP)

    def resume(self, name):
        signal_service(name, signal.SIGCONT)

    def concurrency(self, name):
        return 'eventlet' if USES_EVENTLET else 'threads'


signal.signal(signal.SIGTERM, exit_with_services)
http.server.HTTPServer(('127.0.0.1', PORT), Handler).serve_forever()
