// Tests a cluster with the package `etcd3` of npm. The package must be in FOLDER.
//
//     NODE_PATH=FOLDER node npm_etcd3.js HOST...
//
// Prints each check that fails, and a last line `N passed, M failed`.
'use strict';
const assert = require('node:assert');
const { once } = require('node:events');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const client = new Etcd3({ hosts: process.argv.slice(2) });
const space = client.namespace('npm/');

const trials = {
  async 'keys, prefixes and sorted ranges'() {
    await space.put('keys/a').value('1');
    await space.put('keys/b').value('2');
    assert.strictEqual(await space.get('keys/a').string(), '1');
    assert.strictEqual(await space.get('keys/none').string(), null);
    assert.deepStrictEqual(await space.getAll().prefix('keys/').numbers(), { 'keys/a': 1, 'keys/b': 2 });
    assert.deepStrictEqual(await space.getAll().prefix('keys/').sort('Key', 'Descend').limit(1).keys(), ['keys/b']);
    assert.strictEqual(await space.getAll().prefix('keys/').count(), 2);
    assert.strictEqual((await space.delete().prefix('keys/')).deleted, '2');
  },
  async 'transactions'() {
    const change = () => space.if('txn', 'Create', '==', 0)
      .then(space.put('txn').value('first')).else(space.get('txn')).commit();
    assert.strictEqual((await change()).succeeded, true);
    const second = await change();
    assert.strictEqual(second.responses[0].response_range.kvs[0].value.toString(), 'first');
  },
  async 'transactional memory'() {
    await space.put('sum').value(0);
    const add = () => space.stm({ retries: 50 }).transact(async (tx) => {
      await tx.put('sum').value(await tx.get('sum').number() + 1);
    });
    await Promise.all([add(), add(), add(), add(), add()]);
    assert.strictEqual(await space.get('sum').number(), 5);
  },
  async 'watches'() {
    const watcher = await space.watch().prefix('watched/').withPreviousKV().create();
    const told = once(watcher, 'delete');
    await space.put('watched/k').value('v');
    await space.delete().key('watched/k');
    const [, previous] = await told;
    assert.strictEqual(previous.value.toString(), 'v');
    await watcher.cancel();
  },
  async 'leases'() {
    const lease = space.lease(30);
    await lease.put('leased').value('v');
    await lease.keepaliveOnce();
    await lease.revoke();
    assert.strictEqual(await space.get('leased').string(), null);
  },
  async 'locks'() {
    const lock = space.lock('lock');
    await lock.acquire();
    await assert.rejects(space.lock('lock').acquire(), EtcdLockFailedError);
    await lock.release();
    await space.lock('lock').do(async () => {});
  },
  async 'elections'() {
    const election = space.election('election', 30);
    const campaign = election.campaign('me');
    await once(campaign, 'elected');
    const observer = await election.observe();
    assert.strictEqual(observer.leader() ?? (await once(observer, 'change'))[0], 'me');
    await observer.cancel();
    await campaign.resign();
  },
  async 'users and roles'() {
    const role = client.role('npm');
    await role.create();
    await role.grant({ permission: 'Readwrite', range: client.range({ prefix: 'npm/' }) });
    assert.strictEqual((await role.permissions())[0].permission, 'Readwrite');
    const user = client.user('npm');
    await user.create('p');
    await user.addRole('npm');
    assert.deepStrictEqual((await user.roles()).map((each) => each.name), ['npm']);
    await user.delete();
    await role.delete();
  },
};

async function main() {
  let failed = 0;
  await Promise.all(Object.entries(trials).map(async ([name, run]) => {
    try {
      await run();
    } catch (error) {
      ++failed;
      console.log(`failed: ${name}\n${error.stack}`);
    }
  }));
  client.close();
  process.exit(failed ? 1 : 0);
}
main();
