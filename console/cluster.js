// SPDX-License-Identifier: Apache-2.0
// #/cluster: the Raft groups as /raft tells them, and cold storage.
import { coldDialog, coldPanel } from './cold.js';
import { h, update } from './dom.js';
import { count } from './format.js';
import { listPanel } from './list.js';
import { badge, button, facts, heading } from './widgets.js';

const nameOf = ({ topic, partition }) => topic === null ? 'catalogue' : `${topic} / ${partition}`;
const holdsRecords = ({ topic }) => topic !== null && !topic.startsWith('$');

const replicasOf = group => group.replicas.map(({ node, voter, match_index }) =>
  `node ${node}${voter ? '' : ' (learner)'} at ${match_index}`).join(', ');

export function clusterPage(page) {
  const summary = h('div');
  const index = (title, name) =>
    ({ title, kind: 'number minor', width: 7.5, cell: group => group[name] });

  function rowsOf({ node, partitions }) {
    const nodes = new Set(partitions.flatMap(group => group.replicas.map(each => each.node)));
    const leaderless = partitions.filter(group => !group.leader).length;
    update(summary, h('div.card', facts({
      'This node': node,
      Nodes: nodes.size === 1 ? '1, so nothing is replicated' : nodes.size,
      'Raft groups': count(partitions.length),
      Leaders: leaderless ? badge('bad', `${count(leaderless)} missing`)
        : badge('good', 'all there'),
    })));
    return partitions.toSorted((a, b) => holdsRecords(b) - holdsRecords(a));
  }

  const list = listPanel(page, {
    label: 'Raft groups',
    request: { path: '/raft' },
    rowsOf,
    columns: [
      { title: 'Group', kind: 'main', cell: nameOf },
      { title: 'Role', kind: 'bare', width: 7, cell: group => group.role },
      index('Term', 'term'), index('Committed', 'commit_index'), index('Applied', 'applied_index'),
      { title: 'Replicas', kind: 'bare', cell: replicasOf },
      { title: 'Cold storage', width: 8, cell: group =>
        holdsRecords(group) ? button('Segments', () => coldDialog(page, group), 'link') : '–' },
    ],
    keyOf: nameOf,
    empty: () => 'The broker names no groups.',
  });
  return [heading('Cluster', button('Refresh', list.refresh)), summary, coldPanel(page),
    h('h2', 'Raft groups'), list];
}
