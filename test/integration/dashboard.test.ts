/** Drives the dashboard in Chromium. The tests share one cluster and run in order. */
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { canRun } from '../support/dependencies.js';
import {
  type LocalCluster,
  releaseBasePort,
  reserveBasePort,
  useSandbox,
  waitFor,
} from './support.js';

const WAIT = { timeout: 20_000 };

describe.skipIf(!canRun('chromium', ['--version']))('dashboard', () => {
  const sandbox = useSandbox('all');
  const problems: string[] = [];
  let cluster: LocalCluster;
  let url: string;
  let redis: Redis;
  let browser: Browser;
  let page: Page;

  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const row = (name: string) => page.getByRole('row', { name: new RegExp(`^${name} `) });
  const health = (text: string) => page.getByLabel('Cluster health').getByText(text).waitFor();

  async function confirm(action: string): Promise<void> {
    await button(action).click();
    await page.locator('dialog').waitFor({ state: 'detached' });
  }

  async function openKey(name: string, prefix = name): Promise<void> {
    await page.getByLabel('Key prefix').fill(prefix);
    await region('Key list').getByText(name, { exact: true }).click();
    await region('Key details').getByRole('heading', { name }).waitFor();
  }

  beforeAll(async () => {
    cluster = await sandbox.up(['--shards', '2']);
    const { addresses } = cluster.nodes[0]!;
    url = `http://${addresses.http}/`;
    redis = new Redis(`redis://${addresses.redis}`);
    const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
    browser = await chromium.launch({
      executablePath,
      // Without a GPU, Chromium would emulate one, which costs more than drawing in software.
      args: ['--disable-gpu', '--host-resolver-rules=MAP proxy.test 127.0.0.1'],
    });
    page = await (await browser.newContext({ colorScheme: 'dark' })).newPage();
    page.setDefaultTimeout(WAIT.timeout);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => {
      if (message.text().includes('Content Security Policy')) problems.push(message.text());
    });
    await page.goto(url);
  });

  afterEach(() => {
    expect(problems.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    redis?.disconnect();
    await browser?.close();
  });

  it('is announced by cluster up', async () => {
    expect((await sandbox.rkv(['cluster', 'up', '-d', '--name', cluster.name])).stderr).toContain(
      url,
    );
  });

  it('serves no files outside its directory', async () => {
    expect((await fetch(`${url}assets/..%2f..%2fpackage.json`)).status).toBe(400);
  });

  it('follows the system theme and remembers a different choice', async () => {
    await health('healthy');
    expect(await page.locator('html').getAttribute('data-theme')).toBe('dark');
    await button('Theme T').click();
    await page.reload();
    expect(await page.locator('html').getAttribute('data-theme')).toBe('light');
  });

  it('charts requests and errors served by another node', async () => {
    const legend = async () => {
      await fetch(`http://${cluster.nodes[1]!.addresses.http}/v1/kv?limit=invalid`);
      return region('Throughput').textContent();
    };
    await expect.poll(legend, WAIT).toMatch(/HTTP (0\.)?[1-9]/);
    await expect.poll(() => region('Errors').textContent(), WAIT).toMatch(/second (0\.)?[1-9]/);
  });

  it("shows each node's CPU, memory and free disk", async () => {
    for (const node of ['Node 1', 'Node 2', 'Node 3']) {
      const cells = async () => (await row(node).getByRole('cell').allTextContents()).join('|');
      await expect.poll(cells, WAIT).toMatch(/\|[\d.]+%\|[\d.]+ MiB of [\d.]+ .iB\|[\d.]+ .iB\|/);
    }
  });

  it('shows the age of the last restorable point while the cluster is archived', {
    tags: ['nightly'],
  }, async () => {
    const stat = region('Last restorable point');
    const follow = ['backup', 'follow', 'archive', '--cluster', cluster.name];
    const archiver = sandbox.start(follow);
    await stat.getByText(/\ds ago/).waitFor();
    await stat.getByText('Archiver running').waitFor();
    archiver.kill();
    await stat.getByText('Archiver stopped').waitFor();
    await page.getByText('rkv backup unfollow').waitFor();
    await cluster.rkv('backup', 'unfollow');
    await stat.waitFor({ state: 'detached' });
  });

  it('shows a CLI write without a reload, using only the keyboard', async () => {
    await page.keyboard.press('3');
    await page.getByText('No keys here').waitFor();
    await cluster.rkv('set', 'greeting', 'from the CLI', '--ttl', '1h');
    await region('Key list').getByText('greeting').waitFor();
    await page.keyboard.press('/');
    await page.keyboard.press('ArrowDown');
    await page.getByText('from the CLI').waitFor();
  });

  it('keeps the expiry and line breaks of an edited value', async () => {
    await button('Edit').click();
    await page.getByLabel('Value').fill('two\nlines');
    await confirm('Save');
    expect(await redis.get('greeting')).toBe('two\nlines');
    expect(await redis.ttl('greeting')).toBeGreaterThan(3000);
    await page.getByText('two lines').waitFor();
  });

  it('keeps a draft, but does not save it over a concurrent write', async () => {
    await button('Edit').click();
    await page.getByLabel('Value').fill('mine');
    await redis.set('greeting', 'theirs');
    await page.getByText('theirs').waitFor();
    await button('Save').click();
    await page.getByText('The key has changed').waitFor();
    expect(await page.getByLabel('Value').inputValue()).toBe('mine');
    await confirm('Cancel');
    expect(await redis.get('greeting')).toBe('theirs');
  });

  it('creates a key containing HTML and shows it as text', async () => {
    const html = '<img src=x onerror=alert(1)>/../é?#%+';
    await button('New key').click();
    await page.getByLabel('Name').fill(html);
    await page.getByLabel('Value').fill(html);
    await confirm('Create');
    await openKey(html);
    expect(await page.locator('pre').textContent()).toBe(html);
    expect(await page.locator('main img').count()).toBe(0);
    expect(await redis.get(html)).toBe(html);
  });

  it('edits a binary value under a binary key', async () => {
    const key = Buffer.from('bin\xff', 'latin1');
    await redis.set(key, '\r\n');
    await openKey('bin\\xff', 'bin');
    await button('Edit').click();
    expect(await page.getByLabel('Value').inputValue()).toBe('0d 0a');
    await page.getByLabel('Value').fill('00 fe');
    await confirm('Save');
    expect(await redis.getBuffer(key)).toEqual(Buffer.of(0, 0xfe));
  });

  it('does not offer to edit a truncated value', async () => {
    await redis.set('large', 'x'.repeat(132 * 1024));
    await openKey('large');
    await page.getByText('4.0 KiB more').waitFor();
    expect(await button('Edit').count()).toBe(0);
  });

  it('pages through a hash and deletes it after confirmation', async () => {
    await redis.hset('profile', new Map(Array.from({ length: 600 }, (_, i) => [`f${i}`, `v${i}`])));
    await openKey('profile');
    const stored = `${((await redis.memory('USAGE', 'profile'))! / 1024).toFixed(1)} KiB`;
    await region('Key list').getByText(`600 fields · ${stored}`).waitFor();
    await region('Key details').getByText(stored).waitFor();
    const firstField = () => page.locator('tbody tr').first().textContent();
    const onFirstPage = await firstField();
    expect(onFirstPage).toMatch(/^f(\d+)v\1$/);
    await button('Next').click();
    await expect.poll(firstField, WAIT).not.toBe(onFirstPage);
    await button('Delete').click();
    expect(await redis.exists('profile')).toBe(1);
    await confirm('Delete key');
    await page.getByText('This key does not exist').waitFor();
    expect(await redis.exists('profile')).toBe(0);
  });

  it.each([
    ['RPUSH', '2 elements', ['01.5', '1a']],
    ['SADD', '2 members', ['1.5', 'a']],
    ['ZADD', '1 member', ['a1.5']],
  ])('shows the collection that %s creates', async (name, length, rows) => {
    await redis.call(name, name, '1.5', 'a');
    await openKey(name);
    await region('Key details').getByText(length).waitFor();
    await region('Key list').getByRole('button', { name }).getByText(length).waitFor();
    expect((await page.locator('tbody tr').allTextContents()).sort()).toEqual(rows);
  });

  it('shows a JSON document as it is stored, and the start of a long one', async () => {
    const shown = () => region('Key details').locator('pre').textContent();
    await redis.call(
      'JSON.SET',
      'document',
      '$',
      '{"2":[1.0,9007199254740993],"1":{},"é":"<b>\\",{"}',
    );
    await page.goto(`${url}#/keys`);
    await openKey('document');
    await region('Key details').getByText('JSON', { exact: true }).waitFor();
    expect(await shown()).toBe(
      '{\n  "2": [\n    1.0,\n    9007199254740993\n  ],\n  "1": {},\n  "é": "<b>\\",{"\n}',
    );
    expect(await button('Edit').count()).toBe(0);
    await redis.call('JSON.SET', 'document', '$', `["${'€,'.repeat(33 * 1024)}"]`);
    await page.getByText('4.0 KiB more').waitFor();
    expect(await shown()).toMatch(/^\[\n {2}"[€,]+Show 4.0 KiB more$/);
    await button('Show 4.0 KiB more').click();
    await expect.poll(shown, WAIT).toBe(`[\n  "${'€,'.repeat(33 * 1024)}"\n]`);
  });

  it('shows all of a long string, in pages that end between characters', async () => {
    const text = `x${'é'.repeat(540_000)}`;
    await redis.set('novel', text);
    await openKey('novel');
    await page.getByRole('button', { name: /^Show .* more$/ }).click();
    await region('Key details').getByText('Page 1').waitFor();
    const first = await page.locator('pre').textContent();
    await region('Key details').getByText('Next').click();
    await expect
      .poll(async () => first + (await page.locator('pre').textContent()) === text, WAIT)
      .toBe(true);
    await redis.del('novel');
  });

  it('shows long fields as text in a readable table, and each page from its top', async () => {
    const accents = `x${'é'.repeat(600)}`;
    const fields = Array.from({ length: 600 }, (_, i) => [`description_${i}`, 'v'.repeat(840)]);
    await redis.hset('wide', new Map(fields));
    await redis.hset('accents', { a: accents, b: 'é\r\nline' });
    await openKey('accents');
    expect(await page.locator('tbody tr').allTextContents()).toEqual([
      `a${accents.slice(0, 512)}Show 178 B more`,
      'bé\\x0d\nline',
    ]);
    await button('Show 178 B more').click();
    await page.getByText(accents, { exact: true }).waitFor();

    await openKey('wide');
    const [name, table] = [
      page.locator('tbody .narrow').first(),
      region('Key details').locator('.scroll'),
    ];
    expect((await name.boundingBox())!.height).toBeLessThan(25);
    const before = await name.textContent();
    await table.evaluate((element) => element.scrollTo(0, element.scrollHeight));
    await button('Next').click();
    await expect.poll(() => name.textContent(), WAIT).not.toBe(before);
    expect(await table.evaluate((element) => element.scrollTop)).toBe(0);
  });

  it('keeps the chosen key and database in the address', async () => {
    await page.reload();
    await region('Key details').getByRole('heading', { name: 'wide' }).waitFor();
    await redis.multi().select(1).set('a/b é', 'elsewhere').select(0).exec();
    await page.goto(`${url}#/keys/a%2fb é/database=1`);
    await page.getByText('elsewhere').waitFor();
    await page.goto(`${url}#/keys/accents`);
    await region('Key details').getByRole('heading', { name: 'accents' }).waitFor();
    expect(await page.getByLabel('Key prefix').inputValue()).toBe('accents');
  });

  it('shows what fills the disk, and opens a prefix and a key', async () => {
    await redis.mset('shop:cart:1', 'x'.repeat(9000), 'shop:cart:2', 'x', 'shop:name', 'x');
    await page.getByRole('link', { name: 'Usage' }).click();
    await region('Largest keys')
      .getByRole('row', { name: /^wide hash/i })
      .waitFor();
    await region('By prefix')
      .getByRole('row', { name: /^a\/ ?database 1 1 / })
      .waitFor();
    await region('By prefix').getByRole('link', { name: 'shop:' }).click();
    await region('By prefix')
      .getByRole('row', { name: /^shop:cart: 2 8.9 KiB/ })
      .waitFor();
    await page.getByRole('link', { name: 'shop:cart:1' }).click();
    await region('Key details').getByRole('heading', { name: 'shop:cart:1' }).waitFor();
    expect(JSON.parse((await cluster.rkv('usage', 'shop:')).stdout)).toMatchObject({
      keys: 3,
      prefixes: [{ prefix: 'shop:cart:', keys: 2 }],
    });
    await redis.del('wide', await redis.keys('shop:*'));
  });

  it('pages through the keys', async () => {
    await redis.mset(new Map(Array.from({ length: 101 }, (_, i) => [`page/${100 + i}`, ''])));
    await openKey('page/199', 'page/');
    await region('Key list').getByText('Next').click();
    const names = () => page.locator('.key-list .mono').allTextContents();
    await expect.poll(names, WAIT).toEqual(['page/200']);
    await redis.del(await redis.keys('page/*'));
  });

  it('updates the key list and the selected key without polling', {
    tags: ['nightly'],
  }, async () => {
    await redis.set('live/1', 'before');
    const tab = await browser.newPage();
    onTestFinished(() => tab.close());
    await tab.addInitScript(
      'const schedule = setTimeout; setTimeout = (run, ms) => (ms >= 2000 ? 0 : schedule(run, ms));',
    );
    await tab.goto(`${url}#/keys`);
    await tab.getByText('live/1').click();
    for (const step of [2, 3, 4]) {
      await redis.mset('live/1', `value ${step}`, `live/${step}`, '');
      await tab.getByText(`value ${step}`).waitFor();
      await tab.getByText(`live/${step}`).waitFor();
    }
  });

  describe('indexes', () => {
    const keys = () => region('Query').locator('tbody th').allTextContents();
    async function search(query: string): Promise<void> {
      await page.getByLabel('Search query').fill(query);
      await page.keyboard.press('Enter');
    }

    it('explains how to create an index, and then shows its size and schema', async () => {
      await page.getByRole('link', { name: 'Indexes' }).click();
      await page.getByText('No indexes yet').waitFor();
      const example = await page.locator('code.example').textContent();
      await cluster.rkv(...example!.match(/[^\s'\\]+/g)!.slice(1));
      const order = (total: number) => ({ status: total % 2 ? 'open' : '<b>é', total });
      await Promise.all(
        Array.from({ length: 45 }, (_, i) =>
          redis.call('JSON.SET', `order:${i}`, '$', JSON.stringify(order(i))),
        ),
      );
      await page.getByRole('row', { name: /^orders ready 45 0 0 [\d.]+ KiB/i }).waitFor();
      await region('Schema').getByRole('row', { name: '@total NUMERIC $.total' }).waitFor();
    });

    it('sorts and pages the matches, and returns to them from a key', async () => {
      await search('@status:{open} @total:[0 +inf]');
      await page.getByText('1–20 of 22').waitFor();
      await page.getByLabel('Sort by').selectOption('By total');
      await page.getByLabel('Order', { exact: true }).selectOption('Descending');
      await expect.poll(async () => (await keys())[0], WAIT).toBe('order:43');
      await button('Next').click();
      await expect.poll(keys, WAIT).toEqual(['order:3', 'order:1']);
      expect(await button('Next').isDisabled()).toBe(true);
      await page.getByRole('link', { name: 'order:3' }).click();
      await region('Key details').getByText('"total": 3').waitFor();
      await page.goBack();
      await page.getByText('21–22 of 22').waitFor();
    });

    it('shows the error of a query instead of earlier matches', async () => {
      await search('@total:[');
      await region('Query').getByRole('alert').getByText('Syntax error').waitFor();
      expect(await keys()).toEqual([]);
      await search('@status:{\\<b\\>é} @total:[2 2]');
      await page.getByRole('row', { name: 'order:2 <b>é 2' }).waitFor();
      await search('@total:[100 200]');
      await page.getByText('No matches').waitFor();
    });

    it('hints at the braces of a tag, and hides the error while the corrected query runs', async () => {
      await search('@status:open');
      await page.getByText('needs braces: @status:{open}').waitFor();
      let release = () => {};
      const held = new Promise<void>((resolve) => {
        release = resolve;
      });
      await page.route('**/index/search*', (route) => held.then(() => route.continue()), {
        times: 1,
      });
      await search('@status:{open}');
      await region('Query').locator('[aria-label=Loading], [aria-busy=true]').waitFor();
      expect(await region('Query').getByRole('alert').count()).toBe(0);
      release();
      await page.getByText('1–20 of 22').waitFor();
    });

    it('shows no other index for a wrong link, and searches one that was empty', async () => {
      await page.goto(`${url}#/indexes/index=notes`);
      await page.getByText("there is no index 'notes'").waitFor();
      expect(await region('Query').count()).toBe(0);
      await redis.call('FT.CREATE', 'notes', 'PREFIX', 1, 'note:', 'SCHEMA', 'text', 'TEXT');
      await page.getByText('The index has no documents').waitFor();
      for (const key of ['note:1', 'note:2']) await redis.hset(key, 'text', 'hello');
      await search('*');
      await expect.poll(keys, WAIT).toEqual(['note:1', 'note:2']);
      await redis.call('FT.DROPINDEX', 'notes', 'DD');
      await page.getByText("there is no index 'notes'").waitFor();
      await page.getByRole('link', { name: 'Indexes' }).click();
    });

    it('names a document that could not be indexed, and forgets a dropped index', async () => {
      await redis.call('JSON.SET', 'order:odd', '$', '{"total":"ten"}');
      await page.getByText('1 document could not be indexed').waitFor();
      await page.getByRole('link', { name: 'order:odd' }).waitFor();
      await redis.call('FT.DROPINDEX', 'orders', 'DD');
      await page.getByText('No indexes yet').waitFor();
    });
  });

  describe.skipIf(!canRun('nginx', ['-v']))('behind nginx, under a path prefix', () => {
    let port: number;

    beforeAll(async () => {
      port = await reserveBasePort();
      const config = join(sandbox.home, 'nginx.conf');
      const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
      await writeFile(
        config,
        `daemon off; master_process off; pid nginx.pid; events {}
         http {
           access_log off;
           ${tempPaths.map((name) => `${name}_temp_path .;`).join(' ')}
           server { listen 127.0.0.1:${port + 1}; location /rkv/ { proxy_pass ${url}; } }
         }`,
      );
      const nginx = execa('nginx', ['-e', 'stderr', '-p', sandbox.home, '-c', config], {
        reject: false,
      });
      await waitFor('nginx', () => fetch(`http://127.0.0.1:${port + 1}/rkv/livez`));
      return async () => {
        nginx.kill('SIGKILL');
        await nginx;
        releaseBasePort(port);
      };
    });

    // Browsers send Fetch Metadata over plain HTTP only to loopback names.
    for (const host of ['localhost', 'proxy.test']) {
      const tags = host === 'localhost' ? ['nightly'] : [];
      it(`watches and deletes a key on ${host}`, { tags }, async () => {
        const key = 'proxied//../key';
        await redis.set(key, 'before');
        const tab = await browser.newPage();
        onTestFinished(() => tab.close());
        await tab.goto(`http://${host}:${port + 1}/rkv/#/keys`);
        await tab.getByLabel('Key prefix').fill('proxied');
        await tab.getByText(key).click();
        await redis.set(key, 'after the change');
        await tab.getByText('after the change').waitFor();
        await tab.getByRole('button', { name: 'Delete', exact: true }).click();
        await tab.getByRole('button', { name: 'Delete key', exact: true }).click();
        await expect.poll(() => redis.exists(key), WAIT).toBe(0);
      });
    }
  });

  it('transfers leadership', async () => {
    await page.keyboard.press('2');
    await row('Shard 1').getByText('Transfer').click();
    const target = await page.getByLabel('New leader').inputValue();
    await confirm('Transfer leadership');
    await row('Shard 1').getByText(`Node ${target}`).waitFor();
    const pin = row('Shard 1').getByText(`pinned to ${target}`);
    await pin.waitFor();
    await row('Shard 1').getByText('Unpin').click();
    await confirm('Unpin leader');
    await pin.waitFor({ state: 'detached' });
  });

  it('redraws the map after a split and lists the job', async () => {
    const columns = () => region('Shard map').getByRole('link').count();
    expect(await columns()).toBe(2);
    await row('Shard 1').getByText('Split').click();
    await confirm('Split shard');
    await expect.poll(columns, WAIT).toBe(3);
    await region('Shard map').getByText('4096–8191').waitFor();
    await page.keyboard.press('5');
    await page.getByRole('row', { name: /split done/i }).waitFor();
  });

  it('divides the keyspace evenly', async () => {
    await page.keyboard.press('2');
    await region('Shards').getByText('Divide keyspace').click();
    // The cluster checks the number, because shards may merge while the dialog is open.
    await page.getByLabel('Number of shards').fill('2');
    await button('Divide').click();
    await page.locator('dialog').getByText('already has 3 shards').waitFor();
    await page.getByLabel('Number of shards').fill('4');
    await confirm('Divide');
    await region('Shard map').getByText('12288–16383').waitFor();
  });

  it('lists a runaway script and stops it', async () => {
    await page.keyboard.press('6');
    await page.getByText('No long commands').waitFor();
    const reply = redis.eval('while true do end', 1, 'runaway').catch(String);
    await page.getByRole('row', { name: /EVAL .* runaway default running/i }).waitFor();
    await button('Stop').click();
    await confirm('Stop command');
    expect(await reply).toContain('canceled by an operator');
    await page.getByText('No long commands').waitFor();
  });

  it("shows another node's slow command, then finds its client and disconnects it", async () => {
    const [culprit, bystander] = ['culprit', 'bystander'].map(
      (connectionName) =>
        new Redis(`redis://${cluster.nodes[1]!.addresses.redis}`, {
          connectionName,
          retryStrategy: null,
        }),
    ) as [Redis, Redis];
    onTestFinished(() => {
      for (const client of [culprit, bystander]) client.disconnect();
    });
    await culprit.config('SET', 'slowlog-log-slower-than', '0');
    await culprit.set('slow', '<b>');
    await page.keyboard.press('7');
    await region('Newest slow requests')
      .getByRole('row', { name: /on node \d set slow <b> 2 .* culprit default/i })
      .waitFor();
    await region('Slowest of the last hour')
      .getByText(/^(fsync|replication|forwarding) \d/)
      .first()
      .waitFor();
    await page.keyboard.press('8');
    await region('Redis clients').getByText('bystander').waitFor();
    await page.getByRole('searchbox').fill('ulpri');
    await page.getByText('Showing 1 of 1').waitFor();
    await button('Disconnect').click();
    await confirm('Disconnect client');
    await page.getByText('Showing 0 of 0').waitFor();
    await expect.poll(() => culprit.status, WAIT).toBe('end');
    expect(await bystander.ping()).toBe('PONG');
  });

  it('shows a killed node as down', async () => {
    await sandbox.rkv(['cluster', 'kill', '3', '--name', cluster.name]);
    await region('Redis clients').getByText('node 3 did not respond').waitFor();
    await page.keyboard.press('1');
    await row('Node 3').getByText('down').waitFor();
    await page.getByText('rkv node replace 3').waitFor();
    await row('Node 3').getByText('Did not respond').waitFor();
    await health('degraded');
  });

  it('reports the loss of its own node and reconnects', async () => {
    redis.disconnect();
    await sandbox.rkv(['cluster', 'kill', '1', '--name', cluster.name]);
    await health('disconnected');
    await page.getByRole('link', { name: 'Open node 2' }).waitFor();
    await sandbox.rkv(['cluster', 'restart', '1', '--name', cluster.name]);
    await health('degraded');
  });

  it('opens with the requests from before its node restarted', async () => {
    await page.reload();
    await page.getByText('Shaded periods leave out nodes').waitFor();
    await page.getByText('Waiting for requests').first().waitFor({ state: 'detached' });
  });

  it('asks for a login once the cluster has a user', async () => {
    const addUser = 'user add admin --rights read,admin --new-password-file - --cluster';
    await sandbox.json([...addUser.split(' '), cluster.name], { input: 'sésame' });
    await page.getByLabel('User', { exact: true }).fill('admin');
    await page.getByLabel('Password').fill('wrong');
    await button('Sign in').click();
    await page.getByText('wrong user name or password').waitFor();
    await page.getByLabel('Password').fill('sésame');
    await button('Sign in').click();
    await row('Node 1').waitFor();
  });

  it('uses that login for the metrics and for a download', async () => {
    await page.getByRole('link', { name: 'Metrics' }).click();
    await region('Prometheus metrics').getByText('# TYPE rkv_').waitFor();
    await page.getByRole('link', { name: 'Keys' }).click();
    await openKey('large');
    const [file] = await Promise.all([page.waitForEvent('download'), button('Download').click()]);
    expect(file.suggestedFilename()).toBe('large');
    expect(await readFile(await file.path(), 'utf8')).toBe('x'.repeat(132 * 1024));
    await page.getByRole('link', { name: 'Overview' }).click();
  });

  it('never makes the browser ask for a password, which it would keep', async () => {
    // This context answers any prompt, as the administrator would.
    const httpCredentials = { username: 'admin', password: 'sésame' };
    const context = await browser.newContext({ httpCredentials });
    onTestFinished(() => context.close());
    const tab = await context.newPage();
    for (const path of ['metrics', 'v1/kv/large'])
      expect((await tab.goto(url + path))?.status(), path).toBe(401);
    // Without TLS, a browser sends no Fetch Metadata to a host other than loopback.
    const remote = await tab.goto(`${url.replace('127.0.0.1', 'proxy.test')}metrics`);
    expect(remote?.status()).toBe(401);
    await tab.goto(url);
    await tab.getByRole('button', { name: 'Sign in' }).waitFor();
  });

  it('signs out of every tab', async () => {
    const [copy] = await Promise.all([page.waitForEvent('popup'), page.evaluate('open(location)')]);
    onTestFinished(() => copy.close());
    await copy.getByRole('button', { name: 'Sign out admin' }).waitFor();
    await button('Sign out admin').click();
    for (const tab of [page, copy]) await tab.getByRole('button', { name: 'Sign in' }).waitFor();
  });

  it('tells a user without the admin right which pages need it', async () => {
    const addUser = 'user add reader --rights read --new-password-file - --cluster';
    await sandbox.json([...addUser.split(' '), cluster.name], {
      input: 'secret',
      env: { RKV_PASSWORD: 'sésame' },
    });
    await page.getByLabel('User', { exact: true }).fill('reader');
    await page.getByLabel('Password').fill('secret');
    await button('Sign in').click();
    await row('Node 1').getByLabel('Memory use').waitFor();
    for (const name of ['Slow log', 'Clients']) {
      await page.getByRole('link', { name }).click();
      await page.getByRole('heading', { name, level: 1 }).waitFor();
      await page.getByText('This page needs the admin right').waitFor();
    }
  });

  it('disables what a read-only user may not do, and says why', async () => {
    async function expectDenied(...names: string[]) {
      await page.getByText("user 'reader' has no permission").waitFor();
      for (const name of names) {
        expect(await button(name).first().isDisabled(), name).toBe(true);
        expect(await button(name).first().getAttribute('title')).toMatch(/no permission/);
      }
    }
    await page.getByRole('link', { name: 'Shards' }).click();
    await expectDenied('Split', 'Transfer', 'Divide keyspace');
    await page.goto(`${url}#/keys/greeting`);
    await region('Key details').getByText('theirs').waitFor();
    await expectDenied('Edit', 'Delete', 'New key');
  });
});
