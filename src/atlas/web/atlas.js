// SPDX-License-Identifier: Apache-2.0
// Optional enhancements; the pages are complete without them. Bytes and tree rows highlight each
// other on hover, focus and arrow keys, bytes can be copied, the index can be filtered, and a link
// to a byte opens the section of its version.
'use strict';
(function () {
  function cells(section) {
    return Array.from(section.querySelectorAll('table.bytes tbody td'));
  }

  // Returns the innermost row that covers each byte. Outer rows come first in the table.
  function owners(section) {
    if (section.owners) return section.owners;
    var owner = [];
    section.querySelectorAll('table.tree tbody tr[data-o]').forEach(function (row) {
      var from = Number(row.dataset.o), size = Number(row.dataset.s);
      for (var i = from; i < from + size; i++) owner[i] = row;
    });
    section.owners = owner;
    return owner;
  }

  function clear(section) {
    section.querySelectorAll('.on').forEach(function (e) { e.classList.remove('on'); });
  }

  function light(section, row) {
    clear(section);
    if (!row || row.dataset.o === undefined) return;
    row.classList.add('on');
    var all = cells(section), from = Number(row.dataset.o), size = Number(row.dataset.s);
    for (var i = from; i < from + size && i < all.length; i++) all[i].classList.add('on');
  }

  function say(section, index) {
    var row = owners(section)[index];
    light(section, row);
    var where = section.querySelector('.where');
    if (where && row) {
      where.textContent = 'byte 0x' + index.toString(16).padStart(4, '0') + ': ' +
        row.cells[0].textContent.replace(/^[\s|+-]*/, '') + ' ' + row.cells[2].textContent;
    }
  }

  function connect(section) {
    var grid = section.querySelector('.grid');
    var current = 0;
    section.addEventListener('pointerover', function (event) {
      var cell = event.target.closest('table.bytes tbody td');
      var row = event.target.closest('table.tree tbody tr');
      if (row) light(section, row);
      else if (cell) say(section, current = cells(section).indexOf(cell));
    });
    section.addEventListener('focusin', function (event) {
      var row = event.target.closest('table.tree tbody tr');
      if (row) light(section, row);
      else if (event.target === grid) say(section, current);
    });
    grid.addEventListener('keydown', function (event) {
      var step = { ArrowRight: 1, ArrowLeft: -1, ArrowDown: 16, ArrowUp: -16 }[event.key];
      var count = cells(section).length;
      if (event.key === 'Home') current = 0;
      else if (event.key === 'End') current = count - 1;
      else if (event.key === 'Enter') { location.hash = cells(section)[current].id; return; }
      else if (step && current + step >= 0 && current + step < count) current += step;
      else return;
      event.preventDefault();
      say(section, current);
    });
    section.addEventListener('click', function (event) {
      var cell = event.target.closest('table.bytes tbody td');
      if (cell) location.hash = cell.id;
    });
  }

  function follow() {
    var target = location.hash && document.getElementById(location.hash.slice(1));
    if (!target) return;
    var section = target.closest('details');
    if (section) section.open = true;
    target.scrollIntoView({ block: 'center' });
    if (target.tagName === 'TD') say(section, cells(section).indexOf(target));
  }

  // A selection of bytes is copied as plain hex. Only a request names itself, so the whole of any
  // other message gets a first line that tells the decoder what it is.
  function copy(event) {
    var selection = getSelection();
    if (selection.isCollapsed) return;
    var range = selection.getRangeAt(0), node = range.commonAncestorContainer;
    var section = (node.closest ? node : node.parentNode).closest('details.version');
    if (!section || range.intersectsNode(section.querySelector('table.tree tbody'))) return;
    var all = cells(section), chosen = all.filter(function (cell) {
      return range.isPointInRange(cell.firstChild, 1); // between the byte's two digits
    });
    if (!chosen.length) return;
    var isNamed = chosen.length === all.length && section.getAttribute('name') !== 'request';
    var caption = '# ' + /^\w+ v\d+/.exec(section.querySelector('summary').textContent) + '\n';
    event.clipboardData.setData('text/plain', (isNamed ? caption : '') + chosen.map(
      function (cell, i) { return cell.textContent + (i % 16 === 15 ? '\n' : ' '); }
    ).join('').trim());
    event.preventDefault();
  }

  // The button selects and copies, because navigator.clipboard needs HTTPS or localhost.
  function addCopyButton(section) {
    var button = document.createElement('button');
    button.textContent = 'Copy bytes';
    button.setAttribute('aria-live', 'polite');
    button.addEventListener('click', function () {
      getSelection().selectAllChildren(section.querySelector('table.bytes tbody'));
      button.textContent = document.execCommand('copy') ? 'Copied' : 'Press Ctrl+C to copy';
      setTimeout(function () { button.textContent = 'Copy bytes'; }, 2500);
    });
    section.querySelector('.where').after(button);
  }

  // Names match in any case, and with or without underscores.
  function plain(text) {
    return text.toLowerCase().replaceAll('_', '');
  }

  // An entry has its own names in data-find, and the other names of its page in data-names. A part
  // of the latter counts only if nothing else is found, because "produce" should not find every API
  // with a ProducerId.
  function index() {
    var form = document.getElementById('search');
    if (!form) return;
    form.hidden = false;
    var entries = Array.from(document.querySelectorAll('[data-find]'), function (node) {
      var hint = document.createElement('small');
      node.querySelector('a').after(hint);
      return { node: node, hint: hint, own: plain(node.dataset.find).split(' '),
        names: (node.dataset.names || '').split(' '), isRow: node.tagName === 'TR' };
    });
    var rows = entries.filter(function (entry) { return entry.isRow; });

    function show(words, takesParts) {
      entries.forEach(function (entry) {
        var found = new Set();
        var fits = words.every(function (word) {
          if (/^(-?\d|v\d+$)/.test(word)) {
            return entry.own.includes(word) || entry.own.includes('k' + word);
          }
          if (entry.own.some(function (name) { return name.includes(word); })) return true;
          var names = entry.names.filter(function (name) {
            return takesParts ? plain(name).includes(word) : plain(name) === word;
          });
          names.forEach(function (name) { found.add(name); });
          return names.length > 0;
        });
        entry.node.hidden = !fits || !entry.isRow && !words.length;
        entry.hint.textContent = found.size ? ' has ' + Array.from(found).join(', ') : '';
      });
    }

    function isShown(entry) { return !entry.node.hidden; }

    form.addEventListener('submit', function (event) { event.preventDefault(); });
    form.addEventListener('input', function () {
      var words = plain(form.q.value).match(/-?\d+(\.\d+)?|\p{L}[\p{L}\d]*/gu) || [];
      show(words, false);
      if (!entries.some(isShown)) show(words, true);
      document.getElementById('count').textContent =
        rows.filter(isShown).length + ' of ' + rows.length;
    });
  }

  document.querySelectorAll('details.version').forEach(connect);
  document.querySelectorAll('details.version').forEach(addCopyButton);
  document.addEventListener('copy', copy);
  index();
  addEventListener('hashchange', follow);
  follow();
})();
