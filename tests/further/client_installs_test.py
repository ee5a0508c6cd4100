# SPDX-License-Identifier: Apache-2.0
"""The Python and TypeScript packages as users install them, with their types, and in a browser."""
import collections
import functools
import http.server
import re
import shutil
import subprocess
import sys
import threading

import pytest

from harness.broker import ROOT
from harness.browser import LAN_HOST, Tab
from harness.client_packages import environment, examples_of
from harness.registries import required

pytest_plugins = ["console_fixtures"]
VERSION = (ROOT / "VERSION").read_text().strip()


def run(folder, *command, **variables):
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False,
                          env=environment(PYTHONPATH="", **variables), timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """A folder with the packages, and with the git repository `esker` of the clients."""
    required("npm")
    folder = tmp_path_factory.mktemp("release")
    run(folder, sys.executable, "-B", ROOT / "packaging/client_packages.py", ".")
    assert run(folder, "sha256sum", "--check", "SHA256SUMS").splitlines() == [
        f"esker-client-{VERSION}.tgz: OK", f"esker_client-{VERSION}-py3-none-any.whl: OK"]
    shutil.copytree(ROOT / "clients", folder / "esker/clients",
                    ignore=shutil.ignore_patterns("rust", "node_modules", "dist", "__pycache__"))
    run(folder / "esker", "sh", "-ec", "git init; git add .; git -c user.name=Test "
        "-c user.email=test@localhost commit -m clients")
    return folder


def source_of(release, manager, index):
    """Returns what the guide's command installs."""
    guide = (ROOT / "docs/guides/http-application.md").read_text(encoding="utf-8")
    source = re.findall(rf'(?m)^    {manager} install "?([^"\n]+)', guide)[index]
    return source.replace("./", f"{release}/").replace("URL", (release / "esker").as_uri())


def npm_project(folder, release):
    run(folder, "npm", "init", "-y")
    run(folder, "npm", "install", "--no-audit", "--no-fund", source_of(release, "npm", 0))


@pytest.mark.parametrize("index", [0, 1], ids=["file", "git"])
def test_pip_installs_a_typed_package_without_a_broker(release, broker, tmp_path, index):
    run(tmp_path, sys.executable, "-m", "venv", "--without-pip", "venv")
    python = tmp_path / "venv/bin/python"
    run(tmp_path, sys.executable, "-m", "pip", "--python", python, "install", "--no-compile",
        source_of(release, "pip", index))
    assert not list(tmp_path.glob("venv/lib/*/site-packages/esker_broker*"))
    examples = examples_of("http-application.md", "python")
    broker.esk("queue", "create", "mailer", "emails")
    assert run(tmp_path, python, "-c", examples[0], ESK_SERVER=broker.url) == "delayed\n"
    if index == 0:
        preamble, *patterns = examples_of("job-patterns.md", "python")
        for number, text in enumerate(examples + [preamble + each for each in patterns]):
            if "opentelemetry" not in text:
                (tmp_path / f"example{number}.py").write_text(text)
        run(tmp_path, required("mypy"), "--strict", "--python-executable", python,
            *tmp_path.glob("*.py"))


def test_npm_installs_a_typed_package_into_a_new_project(release, broker, tmp_path):
    npm_project(tmp_path, release)
    for number, text in enumerate(examples_of("http-application.md", "ts")):
        (tmp_path / f"example{number}.mts").write_text(text)
    broker.esk("queue", "create", "mailer", "emails")
    assert run(tmp_path, "node", "example0.mts", ESK_SERVER=broker.url) == "delayed\n"
    assert run(tmp_path, "node", "-p", 'require("esker-client").Worker.name') == "Worker\n"
    run(tmp_path, "npm", "install", "--no-audit", "typescript@7.1.2", "@types/node@26.6.13")
    run(tmp_path, "npx", "tsc", "--noEmit", "--strict", "--module", "nodenext", "--types", "node",
        shutil.copy(ROOT / "examples/shop.mts", tmp_path), *tmp_path.glob("example*.mts"))


class Provider(http.server.SimpleHTTPRequestHandler):
    """Serves files, and notes what is posted. It refuses the first `flaky`."""

    def log_message(self, *_):
        pass

    def do_POST(self):
        posts = self.server.posts
        posts.append(body := self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(500 if body == "flaky" and posts.count(body) == 1 else 200)
        self.end_headers()


@pytest.fixture
def site(release, tmp_path):
    npm_project(tmp_path, release)
    with http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(Provider, directory=tmp_path)) as server:
        server.posts = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_the_shop_runs_its_jobs_in_no_more_lines_than_with_bullmq(broker, site, tmp_path):
    shop = (ROOT / "examples/shop.mts").copy_into(tmp_path)
    assert len(re.findall(r"(?m)^ *(?!//)\S", shop.read_text())) <= 32
    output = run(tmp_path, "node", shop, ESK_SERVER=broker.url,
                 PROVIDER=f"http://127.0.0.1:{site.server_port}")
    assert output.splitlines()[-1] == "finished \"export.pdf\""
    counts = collections.Counter(site.posts)
    assert "urgent" in site.posts[:16]
    assert [counts[name] for name in ("remind 1", "remind 2", "remind 3", "flaky")] == [1, 0, 1, 2]
    assert [counts[f"bulk {number}"] for number in range(200)] == 200 * [1]
    nights = [count for name, count in counts.items() if name.startswith("nightly")]
    assert len(nights) >= 2
    assert set(nights) == {1}


def test_a_page_without_tls_produces_works_consumes_and_follows(make_broker, site, browser):
    origin = f"http://{LAN_HOST}:{site.server_port}"
    broker = make_broker("--auth", "required", "--cors-origin", origin)
    tab = Tab(browser, origin)
    assert tab.run(f"""(async () => {{
      const {{ Client, Consumer, Producer, Worker }} =
        await import("/node_modules/esker-client/dist/index.js");
      const esker = new Client("http://{LAN_HOST}:{broker.address.split(":")[1]}",
                               {{ key: "{broker.bootstrap_key()}" }});
      await esker.createQueue("workers", "jobs", {{ partitions: 8 }});
      await new Producer(esker).send("jobs", new Uint8Array([255, 7]), {{ key: "ann" }});
      const seen = [];
      for (const [Kind, group] of [[Worker, "workers"], [Consumer, "crew"]]) {{
        const service = new Kind(esker, group, "jobs", (job) => {{
          seen.push(job.value[1]);
          service.stop();
        }});
        await service.run();
      }}
      for await (const event of esker.feed("jobs", {{ fromStart: true }})) {{
        return [...seen, event.key];
      }}
    }})()""") == [7, 7, "ann"]
