// SPDX-License-Identifier: Apache-2.0
// #/keys. To change a key, it is replaced by one that takes over its groups, then revoked. A user
// with a password is a key without grants.
import { call, isAdmin, path, session } from './api.js';
import { fill, h } from './dom.js';
import { counted, readSpan } from './format.js';
import { actionDialog, dialog, removalDialog, rowList } from './forms.js';
import { listPanel } from './list.js';
import { quotaLines, rateFields, readQuota } from './quotas.js';
import { second, zone } from './time.js';
import {
  badge, button, copyButton, facts, field, heading, input, legible, select, soft, writeButton,
} from './widgets.js';

const KEYS = { path: '/admin/keys' };

const isUser = key => key.acls.length === 0;
const isExpired = key => key.expires_ms <= Date.now();

const grantsOf = key => isUser(key) ? soft('user, with rights from ACLs') : key.acls.map(acl =>
  [badge(acl.action === 'admin' ? 'warn' : 'plain', `${acl.action} ${acl.topic_prefix}`), ' ']);

function grantEditor(acl) {
  const action = select('action', ['read', 'write', 'admin'], { value: acl?.action });
  const prefix = input('prefix',
    { required: true, value: acl?.topic_prefix, placeholder: 'orders, or * for all' });
  return {
    node: [field('Action', action), field('Topics with the prefix', prefix)],
    read: () => ({ action: action.value, topic_prefix: prefix.value }),
  };
}

function createDialog(old, changed) {
  const grants = rowList('grant', old?.acls ?? [null], grantEditor);
  function expiryOf(text) {
    if (text.trim() === 'never') return null;
    const ms = text.trim() ? readSpan(text) : old?.expires_ms && old.expires_ms - old.created_ms;
    if (ms === null) throw new Error(`“${text}” is not a duration with a unit, such as 90d.`);
    return ms === undefined ? ms : Date.now() + Number(ms);
  }
  actionDialog(old ? `Replace ${old.name}` : 'New key', {
    fields: [
      old && h('p', 'The new key shares the groups and producer ids of the old key. ',
        'It has a new secret, and no password. The old key works until you revoke it.'),
      h('div.fields', field('Name', input('name', { required: true, value: old?.name })),
        field('Expires after', input('lifetime',
          { placeholder: old?.expires_ms ? 'the old key’s lifetime' : 'never, or 90d' }))),
      grants.node,
      rateFields(old),
    ],
    label: 'Create key',
    request: ({ name, lifetime, produce, consume }) => ({ method: 'POST', ...KEYS, body: {
      name: name === old?.name ? name : name.trim(),
      acls: grants.read(),
      produce_bytes_per_sec: readQuota(produce),
      consume_bytes_per_sec: readQuota(consume),
      replaces: old?.key_id,
      expires_ms: expiryOf(lifetime),
    } }),
    warnsItself: true,
    ifInDoubt: 'If the list of keys has the new key, revoke it, because its secret is lost.',
    done({ key_id, name, secret, warning }) {
      changed();
      dialog(`The secret of ${name}`, h('div.stack',
        warning && h('p.notice.warn', `Warning: ${warning}.`),
        h('p', `The key’s id is ${key_id}. The secret is shown only once.`),
        h('pre.listing', secret), copyButton('Copy secret', () => secret)));
    },
  });
}

/** Creates a user, or changes the password of `key`. */
function passwordDialog(key, changed) {
  const secret = name =>
    input(name, { type: 'password', required: true, autocomplete: 'new-password' });
  actionDialog(key ? `Set the password of ${key.name}` : 'New user', {
    fields: [
      key ? h('p', 'SCRAM logins then need this password, and clients must log in again.')
        : field('Name', input('name', { required: true }), 'ACLs give the user its rights.'),
      h('div.fields', field('Password', secret('password')),
        field('Repeat the password', secret('again'))),
    ],
    label: key ? 'Set password' : 'Create user',
    check({ password, again }) {
      if (password !== again) throw new Error('The two passwords differ.');
    },
    request: ({ name, password }) => key
      ? { method: 'PUT', path: path`/admin/users/${key.key_id}/password`, body: { password } }
      : { method: 'POST', path: '/admin/users', body: { name: name.trim(), password } },
    success: key ? `${key.name} has a new password.` : 'The user is created.',
    done: changed,
  });
}

function keyDialog(key, changed) {
  const instead = open => () => {
    node.close();
    open();
  };
  async function effect() {
    const { acls } = await call({ path: '/admin/acls', query: { principal: `User:${key.name}` } });
    const { length } = acls.filter(acl => !acl.key_id);
    const { keys } = await call(KEYS);
    const isShared = keys.some(each => each.name === key.name && each.key_id !== key.key_id);
    return length > 0 && `The name keeps ${counted(length, 'ACL')}, ` + (isShared
      ? `on which another key named ${key.name} depends.`
      : 'which you can remove on the page ACLs.');
  }
  const revoke = () => removalDialog({
    label: isUser(key) ? 'Delete user' : 'Revoke key',
    effect,
    warnsItself: true,
    name: key.name,
    warning: key.key_id === session.identity.key?.key_id
      ? 'You are signed in with it, and will be signed out.'
      : 'Clients that log in with it are refused.',
    path: path`/admin/keys/${key.key_id}`,
    success: `${key.name} is ${isUser(key) ? 'deleted' : 'revoked'}.`,
    done: changed,
  });
  const quotas = h('div', '…');
  quotaLines(({ user }) => [undefined, '<default>', key.name, key.key_id].includes(user)).then(
    lines => fill(quotas, lines.length ? lines.map(line => h('p', line)) : 'none'),
    error => fill(quotas, error.message));
  const node = dialog(legible(key.name), h('div.stack',
    facts({ Id: h('code', key.key_id), Replaces: key.replaces, Grants: grantsOf(key),
      [isExpired(key) ? 'Expired' : 'Expires']:
        key.expires_ms && `${second(key.expires_ms)} (${zone})`,
      'Quotas, of which the most specific applies': quotas }),
    h('div.row', !isUser(key) && writeButton('Replace…', instead(() => createDialog(key, changed))),
      writeButton('Set password…', instead(() => passwordDialog(key, changed))),
      writeButton(isUser(key) ? 'Delete…' : 'Revoke…', instead(revoke), 'danger'))));
}

export function keysPage(page) {
  const list = listPanel(page, {
    label: 'Keys',
    request: KEYS,
    rowsOf: ({ keys }) => keys,
    columns: [
      { title: 'Name', kind: 'main', sort: 'name',
        cell: key => [button(legible(key.name), () => keyDialog(key, list.refresh), 'link'),
          isExpired(key) && [' ', badge('bad', 'expired')]] },
      { title: 'Grants', kind: 'bare', cell: grantsOf },
      { title: 'Id', kind: 'minor', width: 12, cell: key => h('code', key.key_id) },
      { title: `Created (${zone})`, kind: 'minor', sort: 'created_ms', width: 16, format: second },
      { title: 'Last used', kind: 'minor', width: 16,
        cell: key => (key.last_used_ms ? second(key.last_used_ms) : '') },
    ],
    keyOf: key => key.key_id,
    textOf: key => `${key.name} ${key.key_id}`,
    sort: 'name',
    empty: () => 'There are no keys yet. Create a key for each application.',
  });
  return [
    heading('Keys',
      isAdmin() && writeButton('New user', () => passwordDialog(null, list.refresh)),
      isAdmin() && writeButton('New key', () => createDialog(null, list.refresh), 'primary')),
    session.identity.auth === 'off' && h('p.notice.warn',
      'Keys are not checked until the broker is started with --auth required.'),
    list,
  ];
}
