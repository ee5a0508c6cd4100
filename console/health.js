// SPDX-License-Identifier: Apache-2.0
// What pages say about an unhealthy cluster and about unavailable partitions.
import { call, isAdmin, session } from './api.js';
import { h, update } from './dom.js';
import { ranges } from './format.js';
import { POLL_MS } from './panel.js';
import { button, link } from './widgets.js';

export const unavailableNotice = (numbers, retry) => numbers?.length > 0 && h('p.notice.warn',
  h('span', numbers.length > 1 ? `Partitions ${ranges(numbers)} are` : `Partition ${numbers} is`,
    ' unavailable, and left out of the records and totals on this page.'),
  retry && button('Try again', retry, 'small'));

const banner = ({ verdict, reasons }) => verdict !== 'healthy' &&
  h(verdict === 'degraded' ? 'p.notice.warn' : 'p.notice.bad',
    h('span', h('b', verdict === 'degraded' ? 'The cluster is degraded: '
      : 'Some partitions refuse writes: '), reasons.map(reason => reason.text).join('; '), '.'),
    session.identity && isAdmin() && link('/cluster', 'Details'));

/** Keeps the cluster's verdict in `node`, unless it is healthy. The route needs no key. */
export async function watchHealth(node) {
  if (!session.isAway) {
    const request = { path: '/cluster/health', headers: {} };
    const health = await call(request).catch(error => error.answer);
    if (health?.verdict) update(node, banner(health));
  }
  setTimeout(watchHealth, POLL_MS, node);
}
