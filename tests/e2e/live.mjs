// The status page of a living flock, in Chromium by Playwright, from a machine beside the Pis.
// test_live.py starts the flock and runs this.
//
//   PI1, PI2   where their pages are
//   KILL       a command that kills pi1's agent
//   PUSH_HANGS, PUSH_FIX  commands that push a version that never becomes ready, and its fix
//   IDLE_S     for how long an idle page's bytes are counted
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { after, before, test } from 'node:test';

const require = createRequire(import.meta.url); // playwright.sh installs these
const { chromium } = require('playwright-core');
const axe = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');
const { PI1, PI2, KILL, PUSH_HANGS, PUSH_FIX, IDLE_S } = process.env;
const VIEWS = ['', 'deployments', 'apps', 'nodes', 'addresses', 'events', 'log?name=web'];
const BOUND = 30_000; // for what must come, on a busy machine
const IDLE_MAX = 200; // bytes a second, with all headers of TCP and IP
const WHOLE_MAX = 60 * 1024;
let browser;

before(async () => {
  const args = process.getuid() === 0 ? ['--no-sandbox'] : []; // the sandbox is refused to root
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell',
    args: ['--disable-gpu', ...args], timeout: 2 * BOUND });
});
after(() => browser?.close());

async function visit(t, url, options = {}) {
  const context = await browser.newContext(options);
  t.after(() => context.close());
  context.setDefaultTimeout(BOUND);
  const page = await context.newPage();
  page.asked = [];
  page.on('request', (request) => page.asked.push(request.url()));
  await page.goto(url);
  return page;
}

const live = (page) => page.locator('.age.live').waitFor();

// What each connection with a page has carried, both ways, by its port: ss(8).
const HEADERS = 52; // bytes of IP and TCP before each segment
function carried() {
  const shown = execSync('ss -tinHO dport = :8800').toString().trim().split('\n');
  const figure = (line, name) => Number(line.match(new RegExp(`\\b${name}:(\\d+)`))?.[1] ?? 0);
  return new Map(shown.map((line) => [line.match(/:(\d+) /)?.[1],
    figure(line, 'bytes_sent') + figure(line, 'bytes_received') +
    HEADERS * (figure(line, 'segs_out') + figure(line, 'segs_in'))]));
}

test('an idle page is quiet', async (t) => {
  const page = await visit(t, 'about:blank');
  // The page says "live" before its stream has brought the first view, which exceeds the limit.
  await Promise.all([page.waitForResponse(/\/live\?/), page.goto(PI1)]);
  await live(page);
  await page.waitForTimeout(2000); // the view that follows the first
  const first = carried();
  await page.waitForTimeout(IDLE_S * 1000);
  let sum = 0;
  for (const [port, bytes] of carried()) sum += bytes - (first.get(port) ?? 0);
  const rate = sum / IDLE_S;
  t.diagnostic(`${rate.toFixed(0)} B/s`);
  assert.ok(await page.locator('.age.live').isVisible());
  assert.ok(rate > 1 && rate <= IDLE_MAX, `${rate} B/s`);
});

test('nobody stumbles over it, by light or in the dark, and it asks nobody else', async (t) => {
  const page = await visit(t, PI1, { viewport: { width: 1280, height: 800 } });
  for (const view of VIEWS) {
    await page.emulateMedia({ colorScheme: view === '' ? 'dark' : 'light' });
    await page.goto(PI1 + view);
    await page.getByRole('heading', { level: 1 }).waitFor();
    const { violations } = await page.evaluate(`${axe}; axe.run()`);
    assert.deepEqual(violations.map((v) => [v.id, v.nodes.map((n) => n.html)]), [], `/${view}`);
  }
  assert.deepEqual(page.asked.filter((url) => !url.startsWith(PI1)), []);
});

test('one glance leads to everything', async (t) => {
  const page = await visit(t, PI1, { viewport: { width: 1280, height: 800 } });
  let whole = 0;
  for (const path of ['', 'style.css', 'app.js', 'icon.svg'])
    whole += (await (await fetch(PI1 + path)).arrayBuffer()).byteLength;
  assert.ok(whole <= WHOLE_MAX, `${whole} bytes`);
  await page.getByText('All good').first().waitFor();
  await page.getByText('1 of 1 ready').waitFor();
  assert.match(await page.getByRole('link', { name: 'web' }).last().getAttribute('href'), /^http:\/\/10\.77\.0\.2\d\d:5000\/$/);
  await page.getByRole('link', { name: 'lab' }).first().click();
  await page.getByRole('region', { name: /log/i }).first().getByText('web.0').first().waitFor();
});

test('a workload shows its usage, and its log is followed and searched', async (t) => {
  const page = await visit(t, `${PI1}apps`);
  await page.getByRole('cell', { name: /^\d+\.\d %$/ }).waitFor();
  await page.getByRole('cell', { name: /^[\d.]+ [KM]iB/ }).waitFor();
  const web = await page.getByRole('link', { name: /^http/ }).getAttribute('href');
  await page.getByRole('link', { name: 'Last lines of its log' }).click();
  await live(page);
  for (const path of ['first-visit', 'second-visit']) {
    await fetch(web + path);
    await page.getByText(path).waitFor();
  }
  assert.equal(await page.getByText('first-visit').count(), 1);
  await page.getByRole('searchbox').fill('SECOND-');
  await page.getByText('first-visit').waitFor({ state: 'detached' });
  assert.equal(await page.getByRole('listitem').count(), 1);
});

test('a push is followed until it is ready', async (t) => {
  const page = await visit(t, `${PI2}deployments`);
  await live(page);
  execSync(PUSH_HANGS);
  await page.getByText(/it is rolled back in \d+ min/).waitFor();
  await page.getByRole('listitem').filter({ hasText: /web\.0 on pi\d starting/ }).waitFor();
  execSync(PUSH_FIX);
  await page.getByRole('row').filter({ hasText: /the fix runs now.*ready\d+ s/ }).waitFor();
  await page.getByRole('row').filter({ hasText: /it hangs.*(replaced|applied)/ }).waitFor();
});

test('without JavaScript too', async (t) => {
  const page = await visit(t, PI1, { javaScriptEnabled: false });
  // This page does not update itself, and pi1 may accept the last commit later than pi2 has.
  const end = performance.now() + BOUND;
  while (!await page.getByText('All good').first().isVisible()) {
    assert.ok(performance.now() < end, await page.getByRole('heading', { level: 1 }).innerText());
    await page.reload();
  }
  await page.getByRole('link', { name: 'Nodes' }).first().click();
  await page.getByRole('table', { name: 'Nodes' }).getByText('pi2').waitFor();
});

test('a dead agent is not believed, and a living one is a tap away', async (t) => {
  const page = await visit(t, PI1);
  await live(page);
  execSync(KILL);
  // An event has the same words if pi1 has stood still earlier.
  await page.locator('#lost').getByText('pi1 is not responding').waitFor();
  assert.match(await page.title(), /^No answer from /);
  await page.locator('#lost').getByRole('link', { name: 'pi2' }).click();
  assert.ok(page.url().startsWith(PI2), page.url());
  await page.getByRole('heading', { level: 1 }).getByText('pi1').waitFor();
});
