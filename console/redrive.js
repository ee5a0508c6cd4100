// SPDX-License-Identifier: Apache-2.0
// Sending a share group's dead jobs back: choose, preview, confirm, and read the report.
import { call, path } from './api.js';
import { fill, h } from './dom.js';
import { counted } from './format.js';
import { actionForm, dialog } from './forms.js';
import { field, problem, select, warning } from './widgets.js';

/** Repeats the request until the last letter or an error, and adds up the responses. */
async function completed(request, answer, isWanted) {
  const total = { ...answer };
  while (answer.cursor && isWanted()) {
    await new Promise(resolve => setTimeout(resolve, answer.retry_after_s * 1000));
    answer = await call({ ...request, body: { ...request.body, cursor: answer.cursor } })
      .catch(error => ({ sent: 0, other_groups: 0, unsent: [], ...error.answer,
        error: error.answer?.unsent ? error.message : `The redrive stopped: ${error.message}` }));
    total.sent += answer.sent;
    total.other_groups += answer.other_groups;
    total.unsent.push(...answer.unsent);
    total.needs_force ??= answer.needs_force;
    total.error = answer.error;
  }
  return total;
}

const lineOf = row => `Partition ${row.partition}, offset ${row.offset}: ` +
  `${counted(row.count, 'letter')} ${row.outcome}; ${row.message}.`;

const reportOf = total => [
  h('p', { role: 'status' }, `${total.dry_run ? 'This would send' : 'Sent'} ` +
    `${counted(total.sent, 'job')} back from ${total.from}.`,
  total.other_groups > 0 && ` Other groups have ${counted(total.other_groups, 'letter')} there.`),
  total.error && problem(new Error(total.error)),
  total.unsent.length > 0 &&
    h('div.scroll', { tabindex: 0, role: 'group', 'aria-label': 'Unsent letters' },
      total.unsent.map(row => h('p', lineOf(row)))),
];

/** The dialog covers only the letters that the topic `from` has when it opens. */
export async function redriveDialog(group, from, sent) {
  const { partitions } = await call({ path: path`/topics/${from}` });
  const until_offsets = partitions.map(row => row.high_watermark);
  const requestOf = body => ({ method: 'POST', path: path`/groups/${group}/redrive`, body });
  let options;

  function finish(body, answer) {
    fill(step, h('p.aside', 'Working… Closing this dialog stops the redrive.'));
    return completed(requestOf(body), answer, () => node.open);
  }

  async function report(answer) {
    fill(step, reportOf(await finish(options, answer)));
    node.querySelector('button').focus();
    sent();
  }

  async function preview(answer) {
    const total = await finish({ ...options, dry_run: true }, answer);
    // A preview that was cut short has not counted all that a redrive would send.
    const isIdle = !total.sent && total.unsent.every(row => row.outcome === 'kept');
    if (total.needs_force) options.force = true;
    fill(step, total.error || isIdle ? reportOf(total) : actionForm({
      fields: [...reportOf(total), total.needs_force && warning(`Caution: ${total.needs_force}.`)],
      label: total.sent ? `Send ${counted(total.sent, 'job')}` : 'Give up these letters',
      request: () => requestOf(options),
      done: report,
    }));
    node.querySelector('button').focus();
  }

  const optionsOf = values => ({ from, until_offsets,
    include_doubtful: values.doubtful === 'send', discard: values.unsent === 'discard' });
  const step = h('div.stack', actionForm({
    fields: h('div.fields',
      field('Doubtful jobs', select('doubtful', [['hold', 'do not send'], 'send']),
        'Their identity is uncertain, or their topic is compacted.'),
      field('Letters that are not sent', select('unsent', ['keep', 'discard']),
        'The next redrive tries kept letters again.')),
    label: 'Preview',
    check: values => { options = optionsOf(values); },
    request: values => requestOf({ ...optionsOf(values), dry_run: true }),
    done: preview,
  }));
  const node = dialog(`Send the dead jobs of ${group} back`, step);
}
