import './browser.mjs';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { h, render as renderInto } from 'preact';

import { continueList, inCodeBlock, toStyling, toggleCodeBlock, toggleLines, toggleSpan } from '../static/formatting.js';
import { pastedText } from '../static/paste.js';
import { isPlainlyStyled, parseStyling, withoutDirectives } from '../static/styling.js';
import { StyledText } from '../static/views/styled-text.tsx';

/** @type {(text: string) => HTMLElement} */
const render = (text) => {
  const el = document.createElement('div');
  renderInto(h(StyledText, { text }), el);
  return el;
};

/** @type {(seed: number, pieces: string[]) => string} */
const randomText = (seed, pieces) => {
  const next = () => (seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0) >>> 12;
  return Array.from({ length: next() % 40 }, () => pieces[next() % pieces.length]).join('');
};

test('styles, lists, code and links', () => {
  for (const [text, want] of [
    ['*a _b_* ~c~ `*d*`', ['strong *a _b_*', 'em _b_', 's ~c~', 'code `*d*`']],
    ['2*3*4 snake_case_name * a* **\n*a\nb*', []],
    ['```do not restart\nmake\n```', ['pre do not restart\nmake']],
    ['3. c\n7) *g*\n- 5 °C', ['li 3. c', 'li 7) *g*', 'strong *g*', 'li - 5 °C']],
    ['_see https://x.test/a_b now_', ['em _see https://x.test/a_b now_', 'a https://x.test/a_b']],
    ['_ann_lee@x.test_', ['em _ann_lee@x.test_', 'a ann_lee@x.test']],
    ['plan (https://x.test/a_(b)).', ['a https://x.test/a_(b)']],
    ['https://bank.test@other.test/', ['a https://bank.test@other.test/ [other.test]']],
    ['https://bücher.test', ['a https://bücher.test [xn--bcher-kva.test]']],
  ]) assert.deepEqual([...render(text).querySelectorAll('strong, em, s, code, pre, li, a')].map((el) => `${el.localName} ${el.textContent}`), want);
});

test('links end where the server means them to', () => {
  const examples = JSON.parse(readFileSync(new URL('../../../../internal/format/styling/testdata/links.json', import.meta.url), 'utf8'));
  for (const { text, url, link = url } of examples) {
    assert.deepEqual([...render(text).querySelectorAll('a')].map((a) => a.getAttribute('href')), link ? [link] : [], text);
  }
});

test('fuzz: no text is lost, and every link shows its target', () => {
  const pieces = [...'*_~`>-•[]()@.<&\n\n\r\t   aZ中😀\u202e', '```', '\n```', '\n```\n', '**', '1. ', '\n> ',
    'https://x.test/', 'www.', 'a@b.test', 'data:', ']('];
  for (let seed = 1; seed <= 3000; seed++) {
    const text = randomText(seed, pieces), el = render(text), context = `seed ${seed}: ${JSON.stringify(text)}`;
    for (const host of el.querySelectorAll('a b')) host.remove();
    assert.equal(el.textContent.replace(/[\s>`]/g, ''), text.replace(/[\s>`]/g, ''), context);
    for (const a of el.querySelectorAll('a')) {
      assert.match(a.getAttribute('href'), /^(https?|mailto):/, context);
      assert(a.getAttribute('href').endsWith(a.textContent), context);
    }
    assert.equal(toStyling(text).replace(/[\s`*~[\]()]/g, ''), text.replace(/[\s`*~[\]()]/g, ''), context);
  }
});

test('fuzz: pasted HTML keeps its text', () => {
  const tags = ['b', 'i', 's', 'p', 'ul', 'ol', 'li', 'pre', 'code', 'br', 'table', 'tr', 'td', 'blockquote', 'a'];
  for (let seed = 1; seed <= 150; seed++) {
    const html = randomText(seed, [...tags.flatMap((tag) => [`<${tag}>`, `</${tag}>`]), ...'XXXYYY* \n']);
    assert.equal(pastedText({ plain: '', html, fileNames: [] }).replace(/[^XY]/g, '').length, html.replace(/[^XY]/g, '').length, `seed ${seed}: ${html}`);
  }
});

test('the cost is linear', () => {
  // At this size a linear pass takes milliseconds and a quadratic one minutes. CPU time does not depend on the machine's load.
  for (const unit of [' ', '\n', '>', '> \n', ' *a', '*_~', ' **a', '*a* ', '```a\n', 'a', 'a_', 'a@', 'a.', '.',
    'www.', '<http://', 'http://a(', ' [', ' [a](http://', '1', '- a\n']) {
    const text = `${unit.repeat(150_000 / unit.length)}_ http://a@b${unit.repeat(150_000 / unit.length)}!`, before = process.cpuUsage();
    parseStyling(text);
    toStyling(text);
    assert(process.cpuUsage(before).user < 5e6, JSON.stringify(unit));
  }
});

test('typed Markdown is sent as XEP-0393', () => {
  for (const [typed, sent = typed] of [
    ['**a b**, ~~c~~ [plan](https://x.test/p)', '*a b*, ~c~ plan (https://x.test/p)'],
    ['```make run```', '```\nmake run\n```'], ['```stop first\nmake```', '```\nstop first\nmake\n```'],
    ['```go\n**a**\n```'], ['` **a** ` 2**3**4 __init__ **/src/**'],
  ]) assert.equal(toStyling(typed), sent);
});

test('toolbar commands', () => {
  /** @type {(marked: string) => import('../static/formatting.js').Field} Brackets mark the selection. */
  const field = (marked) => ({ value: marked.replace(/[[\]]/g, ''), selectionStart: marked.indexOf('['), selectionEnd: marked.indexOf(']') - 1 });
  for (const [command, argument, before, after] of [
    [toggleSpan, '*', 'a [b ]c', 'a *b* c'], [toggleSpan, '*', 'a *[b]*', 'a b'], [toggleSpan, '*', '[*b*]', 'b'], [toggleSpan, '*', '*b []*', '*b* '],
    [toggleSpan, '_', '[- a\n\nb]', '- _a_\n\n_b_'], [toggleSpan, '*', '很[重要]', '很 *重要*'],
    [toggleLines, 'numbers', '[- a\nb\n]c', '1. a\n2. b\nc'], [toggleLines, 'quote', '> a[]', 'a'], [toggleLines, 'bullets', '[]', '• '],
    [toggleCodeBlock, '', 'a[]', '```\na\n```'], [toggleCodeBlock, '', '```\n[a]\n```', 'a'],
    [continueList, '', '9. a[]', '9. a\n10. '], [continueList, '', '- a\n- []', '- a\n'],
  ]) {
    const { value } = field(before), { from, to, text } = command(field(before), argument);
    assert.equal(value.slice(0, from) + text + value.slice(to), after);
  }
  assert.deepEqual(['```\na[]', '```\na\n```[]', '```a```[]'].map(field).map(inCodeBlock), [true, false, false]);
});

test('clipboards', () => {
  /** @type {(level: number, marker: string, text: string) => string} */
  const wordItem = (level, marker, text) => `<p class=MsoListParagraph style='text-indent:-.25in;mso-list:l0 level${level} lfo1'><![if !supportLists]><span
    style='mso-list:\nIgnore'>${marker}<span>&nbsp;&nbsp; </span></span><![endif]>${text}<o:p></o:p></p>\n`;
  for (const [name, plain, html, want = plain] of [
    ['Word', 'The plan\r\n·\tA\r\no\tB\r\n2.\tC', `<head><style><!-- p {margin:0} --></style></head>
      <p><b style='mso-bidi-font-weight:normal'>The\n</b><b>plan </b></p>
      ${wordItem(1, '·', 'A')}${wordItem(2, 'o', 'B')}${wordItem(1, '2.', 'C')}`, '*The plan*\n• A\n  • B\n2. C'],
    ['Outlook', 'Hi\n\nplan a@x.test', '<p>Hi</p><p><o:p>&nbsp;</o:p></p><p><a href="https://x.test/p">plan</a> <a href="mailto:a@x.test">a@x.test</a>',
      'Hi\n\nplan (https://x.test/p) a@x.test'],
    ['Excel', 'Q1\t\t100\r\n', '<table>\n<tr>\n<td class=xl65>Q1</td>\n<td></td>\n<td>100</td></tr></table>'],
    ['Word table', '\tA\nB\tC', '<table><tr>\n<td></td>\n<td><p><b>A</b></p></td><tr><td><p>B</p></td>\n<td><p>C</p></table>', '\t*A*\nB\tC'],
    ['Google Docs', 'a b', '<b style="font-weight:normal"><span>a </span><span style="font-weight:700;font-style:italic">b</span></b>', 'a *_b_*'],
    ['web page', 'a b c d', '<ol start=4><li><p>a</p><ul><li><code>b</code></ul></ol><blockquote>c</blockquote><pre>  d</pre>',
      '4. a\n  • `b`\n> c\n```\n  d\n```'],
    ['inside a word', 'abc 105', 'a<b>b</b>c 1<s>0</s>5', 'abc 1 ~0~5'],
    ['misleading link', 'https://a.test x', '<a href="https://b.test">https://a.test</a> x', 'https://a.test (https://b.test) x'],
    ['this chat', '- *a*', render('- *a*').innerHTML],
    ['code editor', 'if a', '<div style="white-space: pre"><span style="font-weight: bold">if</span> a</div>'],
    ['incomplete HTML', 'a and more', '<b>a</b>'],
    ['copied image', 'https://x.test/a.png', '<img src="https://x.test/a.png" alt="a">', ''], ['copied file', 'image.png', '', ''], ['screenshot', '', '', ''],
  ]) assert.equal(pastedText({ plain, html, fileNames: ['image.png'] }), want, name);
});

test('directives stay visible where they may belong to a command', () => {
  const hidden = (text) => parseStyling(text)[0].lines[0].flatMap((span, n, all) => (span.directive ? isPlainlyStyled(span, all[n + 1]) : []));
  for (const text of ['a *bold* word', '*Really?* Yes.', '_(sic)_, no', '*重要*です', '`*.tmp`', '~*both*~']) assert.deepEqual(hidden(text), [true], text);
  for (const text of ['SELECT *, count(*) FROM t', 'rm *.tmp backup*', 'cp *.jpg /mnt/*/', '_id and _rev_', 'grep *foo*bar']) assert.deepEqual(hidden(text), [false], text);
});

test('a comparison is no quotation, and a preview hides the directives that a message hides', () => {
  assert.deepEqual(['>5 items left', '> 5 items', '>said'].map((text) => parseStyling(text)[0].type), ['paragraph', 'quote', 'quote']);
  assert.equal(withoutDirectives('*Plan* for _today_\nrm *.tmp a*'), 'Plan for today\nrm *.tmp a*');
});
