"""The figures of tests/bench/edge about a sign-in, beside nginx with the same oauth2-proxy."""

import re
import subprocess

import flock as lab
import sign_in_lab
from edge_https import Load, PatientFlock, find_proxy
from front import route
from report import Report, cpu_seconds, median

HOST = "api.apps.lan"
NGINX_PORT = 18081
ROUND_S = 2
# It keeps its connections to both programs, which is faster than nginx's default.
NGINX = """\
daemon off;
master_process off;
pid {folder}/nginx.pid;
events {{}}
http {{
    access_log off;
    upstream api {{ server {address}:{api}; keepalive 16; }}
    upstream sign_in {{ server {address}:{sign_in}; keepalive 16; }}
    proxy_http_version 1.1;
    server {{
        listen {port};
        location / {{
            auth_request /oauth2/auth;
            auth_request_set $user $upstream_http_x_auth_request_email;
            proxy_set_header X-User $user;
            proxy_set_header Connection "";
            proxy_pass http://api;
        }}
        location = /oauth2/auth {{
            proxy_pass_request_body off;
            proxy_set_header Content-Length "";
            proxy_set_header Connection "";
            proxy_pass http://sign_in;
        }}
    }}
}}
"""


def sign_in(flock: lab.Flock, address: str) -> str:
    """Returns the header with the session's cookie."""
    jar = flock.folder / "cookies"
    curl = ["curl", "-sfkL", "-m", "20", "-b", jar, "-c", jar, "-o", "/dev/null"]
    curl += ["--resolve", f"auth.apps.lan:443:{address}", "-w", "%{url_effective}"]
    form = flock.inside("client", *curl, "https://auth.apps.lan/").stdout
    flock.inside("client", *curl, "-d", "email=ann@example.com", form)
    return "Cookie: _oauth2_proxy=" + re.findall(r"_oauth2_proxy\t(\S+)", jar.read_text())[0]


def start_nginx(flock: lab.Flock, holder: lab.Pi) -> subprocess.Popen:
    ports = {
        name.replace("-", "_"): instance["ports"]["http"]
        for name in ("api", "sign-in")
        for instance in holder.instances(name).values()
        if instance["node"] == holder.name
    }
    config = flock.folder / "nginx.conf"
    config.write_text(
        NGINX.format(folder=flock.folder, port=NGINX_PORT, address=holder.address, **ports)
    )
    command = holder.inside("nginx", "-e", "stderr", "-c", config)
    return subprocess.Popen([str(word) for word in command], start_new_session=True)


def speed(flock: lab.Flock, holder: lab.Pi, turns: int, end: Load, report: Report) -> None:
    address = holder.vip()["address"]
    headers = ["-H", f"Host: {HOST}", "-H", sign_in(flock, address)]
    urls = {"covey": f"http://{address}/health"}
    urls["nginx"] = f"http://{holder.address}:{NGINX_PORT}/health"
    wrk = ["ip", "netns", "exec", f"{flock.prefix}-client", "wrk", "-t1", "-c16", "--latency"]
    wrk += [f"-d{ROUND_S}s", "--timeout", "10s", *headers]
    rates: dict[str, list[float]] = {which: [] for which in urls}
    costs: dict[str, list[float]] = {which: [] for which in urls}
    nginx = start_nginx(flock, holder)
    try:
        for url in urls.values():  # wrk would take a redirect to the provider for a success
            curl = ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", *headers, url]
            lab.eventually(
                lambda curl=curl: flock.inside("client", *curl, check=False).stdout == "200", url
            )
        pids = {"covey": find_proxy(flock, holder), "nginx": nginx.pid}
        for turn in range(turns):
            for which in sorted(urls, reverse=turn % 2 == 1):
                before = cpu_seconds(pids[which])
                result = end(
                    subprocess.Popen([*wrk, urls[which]], stdout=subprocess.PIPE, text=True)
                )
                if result["lost"]:
                    raise AssertionError(f"sign-in, {which}: {result['errors']}")
                rates[which].append(result["rate"])
                costs[which].append(1e6 * (cpu_seconds(pids[which]) - before) / result["requests"])
    finally:
        nginx.kill()
        nginx.wait()
    rate, peer = map(median, rates.values())
    report.add("signed in, beside nginx: rate", rate, "requests/s", peer=peer)
    cost, peer = map(median, costs.values())
    report.add("  the proxy's processor time for a request", cost, "µs", peer=peer)


def measure(turns: int, end: Load, report: Report) -> None:
    """@end waits for a wrk and reads its results."""
    program = sign_in_lab.find_program()
    flock = PatientFlock()
    try:
        files = {"cluster.yaml": lab.CLUSTER, "apps/web/vip.yaml": lab.VIP}
        files["apps/web/api.yaml"] = lab.http_workload("api", replicas=2)
        files["apps/web/route.yaml"] = route("api", HOST, "api", auth=sign_in_lab.AUTH)
        commit = flock.push(files | sign_in_lab.Provider(flock, program).recipe())
        flock.must(flock.pi1, "--timeout", "240", "wait", "healthy", f"commit={commit}")
        speed(flock, flock.hand_to(flock.pi2), turns, end, report)
    finally:
        flock.down()
