// SPDX-License-Identifier: Apache-2.0
// #/cluster: the nodes, their disks, tiered storage, and the Raft groups that /raft reports.
import { nodeLabel } from './api.js';
import { coldDialog, coldPanel } from './cold.js';
import { disksPanel } from './disks.js';
import { h } from './dom.js';
import { listPanel } from './list.js';
import { mirrorsPanel } from './mirrors.js';
import { nodesPanel } from './nodes.js';
import { badge, button, heading } from './widgets.js';

const nameOf = ({ topic, partition }) => topic === null ? 'catalogue' : `${topic} / ${partition}`;
const holdsRecords = ({ topic }) => topic !== null && !topic.startsWith('$');

/** Only a leader knows the match indexes of the other replicas. */
function replicasOf({ replicas, role, commit_index }) {
  return replicas.toSorted((a, b) => a.node - b.node).map(({ node, voter, match_index }) => {
    const isBehind = role === 'leader' && match_index < commit_index;
    return nodeLabel(node) + (voter ? '' : ' as learner') + (isBehind ? ` at ${match_index}` : '');
  }).join(', ');
}

export function clusterPage(page) {
  const index = (title, field) => ({ title, kind: 'number minor', width: 7.5, field });

  const list = listPanel(page, {
    label: 'Raft groups',
    request: { path: '/raft' },
    rowsOf: ({ partitions }) => partitions.toSorted((a, b) => holdsRecords(b) - holdsRecords(a)),
    columns: [
      { title: 'Group', kind: 'main', cell: nameOf },
      { title: 'Leader', cell: ({ leader }) =>
        leader ? nodeLabel(leader) : badge('bad', 'none') },
      index('Term', 'term'), index('Committed', 'commit_index'), index('Applied', 'applied_index'),
      { title: 'On nodes', cell: replicasOf },
      { title: 'Tiered storage', width: 9, cell: group =>
        holdsRecords(group) ? button('Segments', () => coldDialog(page, group), 'link') : '–' },
    ],
    keyOf: nameOf,
    empty: () => 'The broker reports no Raft groups.',
  });
  return [heading('Cluster'), nodesPanel(page), disksPanel(page), mirrorsPanel(page),
    coldPanel(page), h('h2', 'Raft groups on this node'), list];
}
