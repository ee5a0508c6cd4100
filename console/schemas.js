// SPDX-License-Identifier: Apache-2.0
// #/schemas and #/schemas/S: versions, and what changed between two of them.
import { call, isAdmin, path } from './api.js';
import { listing } from './bytes.js';
import { compatibilityPanel } from './compatibility.js';
import { difference } from './diff.js';
import { fill, h } from './dom.js';
import { counted } from './format.js';
import { actionDialog, removalDialog } from './forms.js';
import { indent, isJson } from './json.js';
import { listPanel, sortable } from './list.js';
import { panel } from './panel.js';
import {
  announce, copyButton, curlBox, facts, field, heading, input, legible, link, select, writeButton,
} from './widgets.js';

const textOf = ({ schema }) => isJson(schema) ? indent(schema) : schema;

/** What JSON Schema lacks: a bare name or union, most of Avro's types, and a name as `items`. */
const AVRO =
  /^\s*["[]|"items"\s*:[\s[]*"|"type"\s*:\s*"(record|enum|fixed|map|int|long|float|double|bytes)"/;

const likelyType = text => /^\s*[^\s{["t]/.test(text) ? 'protobuf'
  : AVRO.test(text) ? 'avro' : 'json_schema';

/** `like` is the version to begin with, if the subject has one. */
function registerDialog(like, registered) {
  const subject = input('subject', { required: true, value: like?.subject, readonly: !!like });
  const name = () => like?.subject ?? subject.value.trim();
  const type = select('type', like ? [like.type] : ['json_schema', 'avro', 'protobuf'],
    { oninput: () => { isTypeChosen = true; } });
  let isTypeChosen = Boolean(like);
  function oninput({ target }) {
    if (!isTypeChosen) type.value = likelyType(target.value);
  }
  actionDialog(like ? `New version of ${like.subject}` : 'New schema', {
    fields: [
      h('div.fields', field('Subject', subject), field('Type', type)),
      field('Schema', h('textarea', { name: 'schema', rows: 14, required: true,
        spellcheck: 'false', oninput }, like && textOf(like))),
    ],
    label: 'Register',
    request: values => ({ method: 'POST', path: '/schemas',
      body: { ...values, subject: name(), references: like?.references } }),
    done({ id }) {
      announce(id === like?.id ? `The schema is that of version ${like.version}, with id ${id}.`
        : `Registered with id ${id}.`);
      registered(name());
    },
  });
}

export function subjectsPage(page) {
  const register = () => registerDialog(null, subject => page.go(path`/schemas/${subject}`));
  const newest = versions => versions.reduce((a, b) => a.version > b.version ? a : b);
  return [
    heading('Schemas', isAdmin() && writeButton('New schema', register, 'primary')),
    compatibilityPanel(page),
    listPanel(page, {
      label: 'Subjects',
      request: { path: '/schemas' },
      rowsOf: ({ schemas }) => [...Map.groupBy(schemas, each => each.subject).values()].map(newest),
      columns: [
        { title: 'Subject', kind: 'main', sort: 'subject',
          cell: ({ subject }) => link(path`/schemas/${subject}`, legible(subject)) },
        { title: 'Type', width: 10, field: 'type' },
        sortable('Version', 'version', String, 8),
        sortable('Id', 'id', String, 8),
      ],
      keyOf: row => row.subject,
      sort: 'subject',
      empty: () => 'There are no schemas yet. Name a subject after its topic: orders-value.',
    }),
  ];
}

function differenceView(old, fresh) {
  const lines = difference(textOf(old).split('\n'), textOf(fresh).split('\n'));
  const tally = wanted => lines.filter(([sign]) => sign === wanted).length;
  const tags = { ' ': 'span', '+': 'ins', '-': 'del' };
  return [
    h('small', `From version ${old.version} to ${fresh.version}: ` +
      `${counted(tally('+'), 'line')} added, ${tally('-')} removed.`),
    h('pre.listing', lines.map(([sign, text]) => h(tags[sign], `${sign} ${text}`))),
  ];
}

/** A panel that is made anew from its one answer. */
function loaded(page, request, make) {
  const body = h('div.stack');
  return panel(page, { request, show: answer => fill(body, make(answer)) }, body);
}

export function subjectPage(page) {
  const subject = path`/subjects/${page.name}`;
  const versionRequest = number =>
    ({ path: subject + path`/versions/${number}`, query: { format: 'text' } });
  const actions = h('div.row');

  const remove = () => removalDialog({
    label: 'Delete subject',
    name: page.name,
    warning: 'All versions of the subject are soft-deleted.',
    path: subject,
    idOf: () => call(versionRequest('latest')),
    done: () => page.go('/schemas'),
  });

  function showNewest() {
    page.remember({ version: null, against: null });
    body.refresh();
  }

  function versionView(schema, against) {
    fill(actions, isAdmin() && [writeButton('Delete…', remove, 'danger'),
      writeButton('New version…', () => registerDialog(schema, showNewest), 'primary')]);
    const references = schema.references?.map(each =>
      [link(path`/schemas/${each.subject}?version=${each.version}`, each.name), ' ']);
    return [
      h('div.card.heading', facts({ Type: schema.type, Id: schema.id, 'Refers to': references }),
        copyButton('Copy schema', () => schema.schema)),
      against === 'none' ? listing(textOf(schema), { isJson: isJson(schema.schema) })
        : loaded(page, versionRequest(against), old => differenceView(old, schema)),
      curlBox({}, versionRequest(schema.version)),
    ];
  }

  const body = loaded(page, { path: `${subject}/versions` }, numbers => {
    const view = h('div');
    const version = select('version', numbers,
      { onchange: () => choose({ version: version.value, against: null }) });
    const against = select('against', ['none', ...numbers],
      { onchange: () => choose({ against: against.value }) });

    function choose(changes) {
      page.remember(changes);
      const number = page.query.version ?? numbers.at(-1);
      const other = page.query.against ?? numbers.findLast(each => each < number) ?? 'none';
      [version.value, against.value] = [number, other];
      fill(view, loaded(page, versionRequest(number), schema => versionView(schema, other)));
    }

    choose({});
    return [h('div.row', field('Version', version), field('Compared with', against)), view];
  });
  return [heading(page.name, actions), compatibilityPanel(page, page.name), body];
}
