# SPDX-License-Identifier: Apache-2.0
"""Signing in to the console in Chromium, with a password and through npm's oidc-provider."""
import pathlib
import subprocess

import pytest

from harness import logins
from harness.access import Admin
from harness.browser import LAN_HOST
from harness.registries import NPM, installed, required

pytest_plugins = ["console_fixtures"]
SCRIPT = pathlib.Path(__file__).with_name("oidc_provider.mjs")


@pytest.fixture
def provider():
    folder = installed("oidc-provider", [*NPM, "--prefix", ".", "oidc-provider@9.17.0"], SCRIPT)
    with subprocess.Popen([required("node"), folder / SCRIPT.name], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as process:
        process.issuer = process.stdout.readline().strip()
        process.button = "Sign in through " + process.issuer.removeprefix("http://")
        yield process
        process.kill()


def start(make_broker, provider, *options):
    broker = make_broker("--auth", "required", "--oidc-issuer", provider.issuer, "--oidc-jwks",
                         provider.issuer + "/jwks", "--oidc-console-client", "console", *options)
    print(broker.url + "/", file=provider.stdin, flush=True)
    assert provider.stdout.readline() == "ready\n"
    return broker


def follow(tab, text):
    """Clicks, and waits until the next document has loaded."""
    before = len(tab.events("Page.loadEventFired"))
    tab.click(text)
    while len(tab.events("Page.loadEventFired")) == before:
        tab.browser.read()


def sign_in(tab, provider, user):
    follow(tab, provider.button)
    tab.fill(login=user, password="any")
    follow(tab, "Sign-in")
    follow(tab, "Continue")
    see_user(tab, user)


def see_user(tab, user):
    tab.wait(f"document.querySelector('#session .soft')?.textContent === '{user}'")


def count_stored(tab, tokens):
    stored = tab.run("JSON.stringify(sessionStorage)")
    return sum(token in stored for token in tokens)


def test_the_provider_signs_a_user_in_and_renews_the_token(make_broker, provider, visit):
    broker = start(make_broker, provider, "--oidc-audience", "esker", "--oidc-console-scope",
                   "openid broker", "--oidc-groups-claim", "groups", "--oidc-admin-groups",
                   "platform")
    broker.admin().create_topic("orders")
    tab = visit(broker, "/topics")
    sign_in(tab, provider, "ann")
    tab.see("orders")
    assert tab.run("location.href") == broker.url + "/#/topics"
    tab.load()
    tab.see("orders")
    for page, text in (("Keys", "bootstrap"), ("Topics", "orders")):
        tab.run("{ const now = Date.now; Date.now = () => now() + 3600e3; }")
        tab.click(page)
        tab.see(text)
    tokens = {each["headers"].get("X-Es-Key") for each in tab.requests} - {None}
    assert len(tokens) == 3
    assert count_stored(tab, tokens) == 1
    tab.click("Sign out")
    assert count_stored(tab, tokens) == 0
    follow(tab, provider.button)
    tab.wait("all('[name=login]').length")
    follow(tab, "[ Cancel ]")
    tab.see("The provider refused the sign-in")
    provider.kill()
    assert provider.stdout.read().split() == ["authorization_code", *["refresh_token"] * 2]
    tab.click(provider.button)
    tab.see("does not answer")


def test_a_foreign_code_is_refused_and_an_id_token_replaces_an_opaque_one(make_broker, provider,
                                                                          visit):
    broker = start(make_broker, provider, "--oidc-audience", "console")
    tab = visit(broker, "/topics")
    follow(tab, provider.button)
    tab.load("Page.navigate", url=broker.url + "/?code=foreign&state=other")
    tab.see("was not started in this tab")
    sign_in(tab, provider, "bob")
    assert "Keys" not in tab.text
    assert tab.run("JSON.parse(sessionStorage['esker-credentials']).renewAtMs - Date.now()") < 300e3
    insecure = visit(broker, "/", host=LAN_HOST)
    insecure.click(provider.button)
    insecure.see("over HTTPS")


def test_an_id_token_replaces_an_access_token_for_another_audience(make_broker, provider, visit):
    broker = start(make_broker, provider, "--oidc-audience", "other,console",
                   "--oidc-console-scope", "openid broker")
    sign_in(visit(broker, "/topics"), provider, "ann")


def test_a_password_signs_in_until_it_changes_and_is_not_kept(make_broker, visit):
    admin = Admin(make_broker("--auth", "required"))
    for topic in ("orders", "salaries"):
        admin.http.create_topic(topic)
    logins.set_password(admin.kafka, "ann", " grüße: 鍵")
    admin.allow("ann", "Read", "topic", "orders")
    tab = visit(admin.broker, "/topics")
    tab.submit(user="ann", password="wrong")
    tab.see("password is wrong")
    assert "Sign in through" not in tab.text
    tab.submit(password=" grüße: 鍵")
    see_user(tab, "ann")
    tab.load()
    tab.see("orders")
    assert "salaries" not in tab.text
    assert "grüße" not in tab.run("JSON.stringify(sessionStorage)")
    assert {each["url"] for each in tab.requests if "Authorization" in each["headers"]} == {
        admin.broker.url + "/sessions"}
    logins.set_password(admin.kafka, "ann", "another")
    tab.load()
    tab.see("sign in again")
    assert all("X-Requested-With" in each["headers"] for each in tab.requests
               if each["url"].endswith("/sessions"))
