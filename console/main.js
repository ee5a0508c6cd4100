// SPDX-License-Identifier: Apache-2.0
// The frame: who is signed in, whether the broker answers, and which page an address means.
//
// A page is a function that returns its nodes. It gets {name, rest, query, signal, go, remember};
// the signal ends its requests and timers. One that sets `onaddress` stays while only `rest` and
// `query` change.
import { aclsPage } from './acls.js';
import { call, isAdmin, queryText, session, unconfirmed } from './api.js';
import { clientPage, clientsPage } from './clients.js';
import { clusterPage } from './cluster.js';
import { connectionsPage } from './connections.js';
import { consumersPage } from './consumers.js';
import { forgetCredentials, hasCredentials, setCredentials } from './credentials.js';
import { fill, h, update } from './dom.js';
import { groupPage, groupsPage } from './groups.js';
import { watchHealth } from './health.js';
import { stringify } from './json.js';
import { keysPage } from './keys.js';
import { returnFromProvider } from './oidc.js';
import { overviewPage } from './overview.js';
import { POLL_MS, retryMs } from './panel.js';
import { CONDITIONS } from './question.js';
import { quotasPage } from './quotas.js';
import { recordsPage } from './records.js';
import { replicasPage } from './replicas.js';
import { subjectPage, subjectsPage } from './schemas.js';
import { settingsPage } from './settings.js';
import { signInPage } from './sign_in.js';
import { clock, setZone, zone, zones } from './time.js';
import { partitionsPage, topicsPage } from './topics.js';
import { transactionsPage } from './transactions.js';
import { button, heading, link, problem, select, soft } from './widgets.js';

const ROUTES = [
  [/^\/?$/, overviewPage],
  [/^\/topics$/, topicsPage],
  [/^\/topics\/([^/]+)(?:\/(\d+\/\d+))?$/, recordsPage],
  [/^\/topics\/([^/]+)\/partitions$/, partitionsPage],
  [/^\/topics\/([^/]+)\/consumers$/, consumersPage],
  [/^\/topics\/([^/]+)\/replicas$/, replicasPage],
  [/^\/topics\/([^/]+)\/config$/, settingsPage],
  [/^\/groups$/, groupsPage],
  [/^\/groups\/([^/]+)$/, groupPage],
  [/^\/schemas$/, subjectsPage],
  [/^\/schemas\/([^/]+)$/, subjectPage],
  [/^\/keys$/, keysPage],
  [/^\/acls$/, aclsPage],
  [/^\/quotas$/, quotasPage],
  [/^\/cluster$/, clusterPage],
  [/^\/clients$/, clientsPage],
  [/^\/clients\/details$/, clientPage],
  [/^\/connections$/, connectionsPage],
  [/^\/transactions$/, transactionsPage],
];
const SECTIONS = { '': 'Overview', topics: 'Topics', groups: 'Groups', schemas: 'Schemas' };
const ADMIN_SECTIONS = {
  keys: 'Keys', acls: 'ACLs', quotas: 'Quotas', cluster: 'Cluster', clients: 'Clients',
  connections: 'Connections', transactions: 'Transactions',
};

const main = document.querySelector('main');
const part = id => document.getElementById(id);
const unknownPage = () => [heading('No such page'), h('p', link('/', 'Go to the overview'))];
let current = null;
let otherNodes = [];

function readAddress() {
  const [, place, search] = /^#?([^?]*)(.*)/.exec(location.hash);
  const given = new URLSearchParams(search);
  const query = Object.fromEntries(given);
  for (const name of CONDITIONS) {
    if (given.getAll(name).length > 1) query[name] = given.getAll(name);
  }
  const [pattern, make] = ROUTES.find(([each]) => each.test(place)) ?? [/^/, unknownPage];
  const [, name = '', rest] = pattern.exec(place);
  try {
    return { place, query, make, rest, name: decodeURIComponent(name) };
  } catch {
    return { place, query, make: unknownPage };
  }
}

function leavePage() {
  unconfirmed.clear();
  current?.life.abort();
  current = null;
  document.querySelectorAll('dialog').forEach(node => node.remove());
}

function showPage() {
  const isFirst = !current;
  leavePage();
  const life = new AbortController();
  const page = current = {
    ...readAddress(),
    life,
    signal: life.signal,
    go: (place, query) => location.hash = place + queryText(query),
    /** Puts a filter into the address, without a step in the history. */
    remember(changes) {
      history.replaceState(history.state, '',
        '#' + page.place + queryText(Object.assign(page.query, changes)));
    },
  };
  const section = page.place.split('/')[1] ?? '';
  update(part('sections'),
    Object.entries({ ...SECTIONS, ...isAdmin() && ADMIN_SECTIONS }).map(([name, label]) =>
      h('a', { href: `#/${name}`, 'aria-current': name === section && 'page' }, label)),
    h('a', { href: 'kafka/' }, 'Kafka protocol'));
  fill(main, page.make(page));
  const title = main.querySelector('h1');
  document.title = `${title.textContent} · Esker`;
  const tab = part('sections').querySelector('[aria-current]');
  part('sections').scrollLeft = (tab?.offsetLeft ?? 0) - innerWidth / 2;
  if (!isFirst) {
    // The focus moves past the document's first button, so the title gets such a button too.
    title.after(button(part('skip').textContent, skipToRows, 'skip'));
    title.focus();
  }
  restoreScroll(life.signal);
}

function skipToRows() {
  (main.querySelector('tbody a, tbody button') ?? main.querySelector('h1'))?.focus();
}

/** After Back, the page returns to its old position as soon as it has grown long enough. */
function restoreScroll(signal) {
  const top = history.state?.top ?? 0;
  const growth = new ResizeObserver(() => {
    scrollTo(0, top);
    if (scrollY >= top - 1) growth.disconnect();
  });
  scrollTo(0, 0);
  if (top) growth.observe(main);
  for (const type of ['wheel', 'keydown', 'pointerdown']) {
    addEventListener(type, () => growth.disconnect(), { signal });
  }
  signal.addEventListener('abort', () => growth.disconnect());
}

function followAddress() {
  if (!session.identity) return;
  const address = readAddress();
  if (current?.onaddress && current.make === address.make && current.name === address.name) {
    Object.assign(current, address).onaddress();
  } else {
    showPage();
  }
}

// --- signing in ---

function askToSignIn(cause = {}) {
  leavePage();
  forgetCredentials();
  session.identity = null;
  session.dispatchEvent(new Event('user'));
  fill(part('announcement'));
  fill(part('sections'));
  fill(part('session'));
  fill(main, signInPage(enter, cause));
  document.title = 'Sign in · Esker';
  main.querySelector('button, input').focus();
}

async function enter() {
  try {
    session.identity = await call({ path: '/whoami' });
  } catch (error) {
    if (error.status !== 401) fill(main, heading('Esker'), problem(error, enter));
    return;
  }
  const { key, user = key?.name, nodes } = session.identity;
  if (isAdmin() && nodes?.length > 1) {
    call({ path: '/cluster' }).then(view => {
      otherNodes = view.nodes.filter(each => each.http && each.node !== view.node);
    }, () => null);
  }
  const onchange = ({ target }) => {
    setZone(target.value);
    showPage();
    target.focus();
  };
  fill(part('session'), select('zone', zones, { value: zone, 'aria-label': 'Time zone', onchange }),
    user && soft(user),
    session.identity.auth === 'required' && (hasCredentials()
      ? button('Sign out', () => askToSignIn({ hasSignedOut: true }), 'small')
      : button('Sign in', () => askToSignIn(), 'small')));
  showPage();
}

/** A refusal leads to the sign-in page, also from a page that makes no requests of its own. */
async function watchIdentity() {
  const rightsOf = ({ auth, admin, key }) => stringify([auth, admin, key?.acls]);
  const { identity } = session;
  const now = identity && !session.isAway && await call({ path: '/whoami' }).catch(() => null);
  if (now && identity === session.identity && rightsOf(now) !== rightsOf(identity)) await enter();
  setTimeout(watchIdentity, POLL_MS);
}

// --- a broker that is away ---

let knockTimer;

async function knock(failures) {
  await call({ path: '/healthz' }).catch(() => null); // the session notes how it went
  knockLater(failures + 1);
}

function knockLater(failures) {
  clearTimeout(knockTimer);
  if (session.isAway) knockTimer = setTimeout(knock, retryMs(failures), failures);
}

function showConnection() {
  fill(part('connection'), session.isAway && h('p.notice.warn',
    h('span', `The broker has not answered since ${clock(Date.now())}. `,
      'The page shows the last known data, and changes are disabled.',
      otherNodes.length > 0 && ' The other nodes have consoles too:',
      otherNodes.map(({ name, http }) =>
        [' ', h('a', { href: `//${http}/${location.hash}` }, name ?? http)])),
    button('Try now', () => knock(0))));
  document.querySelectorAll('.writes').forEach(node => node.disabled = session.isAway);
  knockLater(0);
}

session.addEventListener('away', showConnection);
session.addEventListener('back', showConnection);
session.addEventListener('unauthorised', ({ detail }) => {
  // The refusal of a second request must not erase the first one's reason.
  if (hasCredentials() || !main.querySelector('.gate')) {
    askToSignIn({ error: hasCredentials() && detail });
  }
});
watchHealth(part('health'));
watchIdentity();
addEventListener('hashchange', followAddress);
history.scrollRestoration = 'manual';
addEventListener('click', () => history.replaceState({ top: scrollY }, ''), { capture: true });
part('skip').onclick = skipToRows;
addEventListener('keydown', event => {
  if (event.key === '/' && !event.target.closest('input, textarea, select, dialog')) {
    event.preventDefault();
    main.querySelector('[type=search]')?.focus();
  }
});
if (location.search) fill(main, h('p.empty', { role: 'status' }, 'Signing in…'));
returnFromProvider().then(credentials => {
  if (credentials) setCredentials(credentials);
  enter();
}, error => hasCredentials() ? enter() : askToSignIn({ error }));
