// SPDX-License-Identifier: Apache-2.0
// What pages say about an unhealthy cluster and about results that are incomplete.
import { call, session, unconfirmed } from './api.js';
import { h, update } from './dom.js';
import { counted, ranges } from './format.js';
import { POLL_MS } from './panel.js';
import { button, link } from './widgets.js';

export const unavailableNotice = (numbers, retry) => numbers?.length > 0 && h('p.notice.warn',
  h('span', numbers.length > 1 ? `Partitions ${ranges(numbers)} are` : `Partition ${numbers} is`,
    ' unreadable, and left out of the records and totals on this page.'),
  retry && button('Try again', retry, 'small'));

const toneOf = ({ severity }) => severity === 'unavailable' ? 'bad' : 'warn';
const withCode = text => text.split('`').map((part, index) => index % 2 ? h('code', part) : part);

const problemNotice = problem => h(`div.notice.diagnosis.${toneOf(problem)}`,
  h('b', problem.cause), h('p', withCode(problem.effect)), h('p', withCode(problem.remedy)));

const WARNINGS_SHOWN = 5;

/** Shows all causes of a bad verdict and the worst warnings, and the others on request. */
export function problemList({ problems = [], unlisted_warnings = 0 }, showsAll, showAll) {
  const causes = problems.filter(each => each.severity !== 'warning').length;
  const shown = showsAll ? problems : problems.slice(0, causes + WARNINGS_SHOWN);
  const more = problems.length - shown.length + unlisted_warnings;
  return [shown.map(problemNotice), more > 0 && h('p.row', `And ${counted(more, 'more warning')}.`,
    shown.length < problems.length && button('Show more', showAll, 'small'))];
}

const banner = ([worst, ...others]) => worst && h(`p.notice.summary.${toneOf(worst)}`,
  h('span', h('b', worst.cause), ' ', withCode(worst.effect)),
  session.identity && link('/', others.length ? 'All problems' : 'What to do'));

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
  const show = () => update(node, banner(problems), unconfirmedNotice());
  async function poll() {
    const health = !session.isAway && await currentHealth();
    if (health?.verdict) problems = health.problems ?? [];
    show();
    setTimeout(poll, POLL_MS);
  }
  session.addEventListener('confirmation', show);
  poll();
}
