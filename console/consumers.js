// SPDX-License-Identifier: Apache-2.0
// #/topics/T/consumers: the groups that read a topic, with their lag in that topic alone.
import { call, isAdmin, isReachable, path } from './api.js';
import { DIAGNOSED_GROUPS, groupColumns } from './groups.js';
import { listPanel } from './list.js';
import { topicHead } from './topics.js';

export function consumersPage(page) {
  /** The list has a group's lag over all its topics, so a group with several is described. */
  async function narrowed(group, signal) {
    if (group.topics.length === 1) return group;
    if (!isReachable(group.group)) return { ...group, lag: null };
    const { partitions } = await call({ path: path`/groups/${group.group}` }, signal);
    const lag = partitions.filter(row => row.topic === page.name && row.lag > 0)
      .reduce((sum, row) => sum + Number(row.lag), 0);
    return { ...group, lag: group.unavailable_partitions && !lag ? null : lag };
  }

  const { name, lag, members, state, topics } = groupColumns;
  const list = listPanel(page, {
    label: 'Consumer groups',
    request: DIAGNOSED_GROUPS,
    async expand({ groups }, signal) {
      await call({ path: path`/topics/${page.name}/config` }, signal); // fails for an unknown topic
      const rows = [];
      for (const group of groups) {
        if (group.topics.includes(page.name)) rows.push(await narrowed(group, signal));
      }
      return rows;
    },
    columns: [name, { ...lag, title: 'Lag in this topic', width: 11 }, members, state, topics],
    keyOf: group => group.group,
    sort: '-lag',
    empty: () => `No group ${isAdmin() ? '' : 'that you may see '}subscribes to this topic or ` +
      'has committed an offset for it.',
  });
  return [topicHead(page, '/consumers', { produced: list.refresh }), list];
}
