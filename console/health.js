// SPDX-License-Identifier: Apache-2.0
// What pages say about an unhealthy cluster and about results that are incomplete.
import { call, isAdmin, path, queryText, session, unconfirmed } from './api.js';
import { h, update } from './dom.js';
import { counted, ranges } from './format.js';
import { POLL_MS, panel } from './panel.js';
import { button, link } from './widgets.js';

export const unavailableNotice = (numbers, retry) => numbers?.length > 0 && h('p.notice.warn',
  h('span', numbers.length > 1 ? `Partitions ${ranges(numbers)} are` : `Partition ${numbers} is`,
    ' unreadable, and left out of the records and totals on this page.'),
  retry && button('Try again', retry, 'small'));

const toneOf = ({ severity }) => severity === 'unavailable' ? 'bad' : 'warn';
export const withCode = text =>
  text.split('`').map((part, index) => index % 2 ? h('code', part) : part);

const linksOf = ({ groups = [], topic, client_id, user, address }) => [
  address && link(`/clients/details${queryText({ client_id, user, address })}`,
    `Client ${client_id ?? address}`),
  ...groups.map(group => link(path`/groups/${group}`, `Group ${group}`)),
  topic && link(path`/topics/${topic}`, `Topic ${topic}`),
].filter(Boolean);

const explanation = ({ effect, remedy }) => [h('p', withCode(effect)), h('p', withCode(remedy))];

export const problemNotice = problem =>
  h(`div.notice.diagnosis.${toneOf(problem)}`, h('b', problem.cause), explanation(problem));

export const remarkNotices = ({ remarks = [] }) =>
  remarks.map(remark => h('p.notice.plain.remark', h('span', withCode(remark))));

/** One line, which stays open while the warning's figures and its place in the list change. */
function warningLine(problem, index, all) {
  const keyOf = each => [each.reason, each.groups, each.topic, each.client_id, each.address].join();
  const twins = all.slice(0, index).filter(each => keyOf(each) === keyOf(problem)).length;
  const [first, ...others] = linksOf(problem);
  return h('div.notice.warn.warning', { 'data-key': `${keyOf(problem)} ${twins}` },
    h('details', { 'data-keeps-open': true }, h('summary', problem.cause), explanation(problem),
      others.length > 0 && h('p.row', others)), first);
}

const isWarning = problem => problem.severity === 'warning';

/** Shows the causes of a bad verdict in full, and a line for each warning. */
export const problemList = ({ problems = [], unlisted_warnings }) => [
  problems.filter(each => !isWarning(each)).map(problemNotice),
  problems.some(isWarning) && h('div.warnings', { 'data-key': 'warnings' },
    problems.filter(isWarning).map(warningLine),
    unlisted_warnings && h('p', `And ${counted(unlisted_warnings, 'more warning')}.`)),
];

/** Names the silences, and counts the warnings that they hide. */
export const silencesNotice = ({ silences, silenced_warnings }) => silences &&
  h('p.notice.plain.silences', h('span', `Silences: ${silences.join(', ')}. `,
    `They hide ${counted(silenced_warnings, 'warning')}; see `,
    h('code', 'esk silence list'), '.'));

export const STATUS = { path: '/status', query: { stuck_after_ms: 300000 } };

/** For admins, a node that keeps showing `noticesOf(answer)`, and says nothing of a failure. */
export function adminNotices(page, selector, request, noticesOf) {
  if (!isAdmin()) return null;
  const node = h(selector);
  panel(page, { request, show: answer => update(node, noticesOf(answer)), polls: true });
  return node;
}

/** The warnings that the status selects for `query` and that `isWanted` accepts. */
export const ownWarnings = (page, query, isWanted) =>
  adminNotices(page, 'div.warnings', { ...STATUS, query: { ...STATUS.query, ...query } },
    ({ health }) => health.problems?.filter(isWanted).map(warningLine));

const banner = ([worst, ...others], close) => worst && h(`p.notice.summary.${toneOf(worst)}`,
  h('span', h('b', worst.cause), ' ', h('span.effect', withCode(worst.effect))),
  session.identity && link('/', others.length ? 'All problems' : 'What to do'),
  h('button.small', { type: 'button', 'aria-label': 'Hide this notice', onclick: close }, '×'));

/** A hidden notice returns in a new tab, when its problem gets worse, or when that recurs. */
const HIDDEN = 'esker.hidden_notices';
const COUNTS = 'esker.health_counts';
const identityOf = ({ reason, severity, topic, groups }) =>
  [reason, severity, topic, groups].join();

/** Until the session is known, the public route describes a problem without its topic. */
const covers = (identity, problem) => identity === identityOf(problem) ||
  !problem.topic && !problem.groups &&
  identity.startsWith(`${problem.reason},${problem.severity},`);

const unconfirmedNotice = () => unconfirmed.size > 0 && h('p.notice.warn',
  'This page is unconfirmed: no leader with a majority could be reached, so records and changes ' +
  'may be missing.');

/** The public route is cheap, but names neither topics nor addresses. */
async function currentHealth() {
  const health = await call({ path: '/cluster/health', headers: {} }).catch(error => error.answer);
  if (!health?.problems || !session.identity) return health;
  return call({ path: '/status' }).then(status => status.health, () => health);
}

/** Keeps the cluster's worst problem in `node`, and the notice about unconfirmed results. */
export function watchHealth(node) {
  let problems = [];
  let hidden = sessionStorage.getItem(HIDDEN)?.split('\n') ?? [];
  function setHidden(identities) {
    hidden = identities;
    if (hidden.length) sessionStorage.setItem(HIDDEN, hidden.join('\n'));
    else sessionStorage.removeItem(HIDDEN);
  }
  function show() {
    const shown = problems.filter(each => !hidden.some(identity => covers(identity, each)));
    const close = () => {
      setHidden([...hidden, identityOf(shown[0])]);
      show();
    };
    update(node, banner(shown, close), unconfirmedNotice());
  }
  async function poll() {
    const { identity } = session;
    const health = !session.isAway && await currentHealth();
    if (health?.verdict && (!identity || identity === session.identity)) {
      problems = health.problems ?? [];
      // A further node or partition can fail without a change of the problem's reason or severity.
      const before = JSON.parse(sessionStorage.getItem(COUNTS)) ?? [];
      const isWorse = health.reasons.some(({ reason, count }) =>
        !before.some(each => each.reason === reason && each.count >= count));
      sessionStorage.setItem(COUNTS, JSON.stringify(health.reasons));
      setHidden(hidden.filter(each => !isWorse &&
        problems.some(({ reason }) => each.startsWith(`${reason},`))));
    }
    show();
    setTimeout(poll, POLL_MS);
  }
  session.addEventListener('confirmation', show);
  session.addEventListener('user', () => {
    problems = [];
    show();
  });
  poll();
}
