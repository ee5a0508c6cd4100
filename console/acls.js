// SPDX-License-Identifier: Apache-2.0
// #/acls. Lists the ACLs and grants, adds and removes them, and asks which rule decides a request.
import { call, isAdmin, session } from './api.js';
import { fill, h } from './dom.js';
import { actionDialog, actionForm, dialog } from './forms.js';
import { actionColumn, listPanel } from './list.js';
import {
  badge, button, field, heading, input, select, soft, warning, writeButton,
} from './widgets.js';

const OPERATIONS = ['read', 'write', 'describe', 'create', 'delete', 'alter', 'describe_configs',
  'alter_configs', 'cluster_action', 'idempotent_write'];
const TYPES = ['topic', 'group', ['transactional_id', 'transactional id'], 'subject', 'cluster'];

const resourceOf = acl => acl.resource_type === 'cluster' ? 'cluster' :
  `${acl.resource_type} ${acl.resource_name}${acl.pattern_type === 'prefixed' ? ' (prefix)' : ''}`;
const textOf = acl =>
  `${acl.permission} ${acl.principal} ${acl.operation} on ${resourceOf(acl)} from ${acl.host}`;
const given = values => Object.fromEntries(Object.entries(values).filter(([, value]) => value));
const resourceFields = hint => h('div.fields',
  field('Resource type', select('resource_type', TYPES)),
  field('Resource name', input('resource_name', { placeholder: hint })));

/** Refuses a name whose ACL would match nothing, or not what was meant. */
function checkName({ principal, resource_type, resource_name: name, pattern_type }) {
  if (/[^:]\*$/.test(principal)) {
    throw new Error(`The * in “${principal}” is no wildcard. Only User:* stands for all users.`);
  }
  const isLiteral = pattern_type === 'literal';
  if (resource_type !== 'topic' && /.\*$/.test(name)) {
    throw new Error(`The * in “${name}” is no wildcard. Leave it out, and choose the pattern ` +
      'type prefixed.');
  }
  if (resource_type !== 'topic' || !name || isLiteral && name === '*') return;
  if (/^[\w.-]{1,249}$/.test(name) && !(isLiteral && /^\.\.?$/.test(name))) return;
  throw new Error(`No topic can match “${name}”. ` + (
    name.includes(',') ? 'Add one ACL for each topic.'
      : name === '*' ? 'For all topics, choose the pattern type literal.'
        : name.includes('*') ? 'For a prefix, leave out the * and choose the pattern type prefixed.'
          : 'A name has up to 249 letters, digits, dots, hyphens and underscores.'));
}

function addDialog(changed) {
  actionDialog('New ACL', {
    fields: [
      field('Principal', input('principal', { required: true, placeholder: 'User:alice' })),
      h('div.fields', field('Permission', select('permission', ['allow', 'deny'])),
        field('Operation', select('operation', [...OPERATIONS, 'all']))),
      resourceFields('orders, or * for all'),
      h('div.fields', field('Pattern type', select('pattern_type', ['literal', 'prefixed'])),
        field('Host', input('host', { placeholder: '*' }))),
    ],
    label: 'Add ACL',
    warnsItself: session.identity.auth === 'off',
    check: checkName,
    request: values => ({ method: 'POST', path: '/admin/acls', body: { acls: [given(values)] } }),
    success: 'The ACL is added.',
    done: changed,
  });
}

function removeDialog({ key_id, ...acl }, changed) {
  actionDialog(key_id ? 'Remove a grant' : 'Remove an ACL', {
    fields: [h('p', textOf(acl)),
      key_id && h('p', `This is a grant of the key ${key_id}, whose clients must connect again.`)],
    label: 'Remove',
    kind: 'danger',
    warnsItself: session.identity.auth === 'off',
    request: () => ({ method: 'POST', path: '/admin/acls/delete',
      body: { filters: [{ ...acl, key_id: key_id ?? null }] } }),
    success: 'The ACL is removed.',
    done: changed,
  });
}

function checkDialog() {
  const result = h('div', { role: 'status' });
  dialog('Check access', actionForm({
    fields: h('div.stack', { oninput: () => fill(result) },
      h('div.fields', field('User', input('user', { required: true, placeholder: 'alice' })),
        field('Operation', select('operation', OPERATIONS))),
      resourceFields('orders'),
      field('Groups in the token', input('groups', { placeholder: 'none' })),
      field('Address of the client', input('host', { placeholder: 'unknown' })),
      result),
    label: 'Check',
    request: query => ({ path: '/admin/acls/check', query }),
    check: () => fill(result),
    done({ allowed, reason, acl }) {
      const verdict = allowed === null ? badge('warn', 'The owner decides')
        : allowed ? badge('good', 'Allowed') : badge('bad', 'Refused');
      fill(result, h('p', verdict, ' ', reason), acl && h('p', h('code', textOf(acl))));
    },
  }));
}

const keyNames = new WeakMap();

/** A principal such as User:k_1f… gets the name of its key. */
async function withKeyNames({ acls }, signal) {
  const { keys } = isAdmin() ? await call({ path: '/admin/keys' }, signal) : { keys: [] };
  const names = new Map(keys.map(key => [`User:${key.key_id}`, key.name]));
  for (const acl of acls) {
    if (names.has(acl.principal)) keyNames.set(acl, names.get(acl.principal));
  }
  return acls;
}

export function aclsPage(page) {
  const list = listPanel(page, {
    label: 'ACLs',
    request: { path: '/admin/acls' },
    expand: withKeyNames,
    columns: [
      { title: 'Principal', kind: 'main', sort: 'principal',
        cell: acl => [acl.principal, keyNames.has(acl) && soft(` (${keyNames.get(acl)})`)] },
      { title: 'Permission', kind: 'bare', sort: 'permission', width: 8, cell: acl =>
        badge(acl.permission === 'deny' ? 'bad' : 'plain', acl.key_id ? 'grant' : acl.permission) },
      { title: 'Operation', sort: 'operation', width: 10 },
      { title: 'Resource', sort: 'resource_name', cell: resourceOf },
      { title: 'Host', width: 10, field: 'host' },
      actionColumn('Remove…', acl => removeDialog(acl, list.refresh)),
    ],
    keyOf: acl => `${textOf(acl)} ${acl.key_id ?? ''}`,
    sort: 'principal',
    empty: () => 'There are no ACLs yet.',
  });
  return [
    heading('ACLs', isAdmin() && [button('Check access', checkDialog),
      writeButton('New ACL', () => addDialog(list.refresh), 'primary')]),
    session.identity.auth === 'off' &&
      warning('ACLs are not enforced until the broker is started with --auth required.'),
    list,
  ];
}
