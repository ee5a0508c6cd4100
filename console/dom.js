// SPDX-License-Identifier: Apache-2.0
// Making and updating elements. Strings become text nodes and nothing else: no module parses HTML.

const SVG = new Set(['svg', 'path']);

const nodesOf = children => children.flat(Infinity)
  .filter(child => child != null && child !== false && child !== '')
  .map(child => child instanceof Node ? child : document.createTextNode(child));

/** h('a.big', {href, onclick}, 'text', nodes…). The attributes may be left out. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const node = SVG.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  if (classes.length) node.setAttribute('class', classes.join(' '));
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const child of nodesOf(children)) node.append(child);
  for (const [name, value] of Object.entries(attributes)) {
    if (value == null || value === false) continue;
    if (name.startsWith('on') || name === 'value') node[name] = value;
    else node.setAttribute(name, value === true ? '' : value);
  }
  return node;
}

function updateNode(old, fresh) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return old;
  }
  if ('keepsOpen' in old.dataset) fresh.open = old.open;
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  old.onclick = fresh.onclick;
  update(old, [...fresh.childNodes]);
  return old;
}

/**
 * Makes the parent show these children. Nodes with the same `data-key`, or of the same kind at the
 * same place, are kept, so focus, selection and scroll stay. For content without state of its own.
 */
export function update(parent, ...children) {
  const keyOf = (node, index) => `${node.nodeName} ${node.dataset?.key ?? index}`;
  const unused = new Map([...parent.childNodes].map((node, index) => [keyOf(node, index), node]));
  const wanted = nodesOf(children).map((fresh, index) => {
    const key = keyOf(fresh, index);
    const old = unused.get(key);
    return unused.delete(key) ? updateNode(old, fresh) : fresh;
  });
  unused.forEach(node => node.remove());
  let next = parent.firstChild;
  for (const node of wanted) {
    // Moving a node takes its focus away, so the others move around that one.
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/** Replaces the parent's children. */
export const fill = (parent, ...children) => parent.replaceChildren(...nodesOf(children));
