// A real S3 server on the switch of a lab, behind a link whose rate a test sets. It can reach nothing but the lab.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addressOf } from '../../../src/lab/infra/namespaces.ts';
import { minioEnvironment, minioProgram } from '../s3/minio.ts';
import type { Lab } from './database.ts';

const ip = addressOf('ha', 249);

export async function throttledMinio(lab: Lab) {
  const [folder, credentials] = ['minio', 's3.env'].map((name) => join(lab.folder, name));
  const keys = {
    accessKeyId: 'holdfast-test',
    secretAccessKey: randomBytes(16).toString('hex'),
    region: 'us-east-1',
  };
  writeFileSync(
    credentials,
    `AWS_ACCESS_KEY_ID=${keys.accessKeyId}\nAWS_SECRET_ACCESS_KEY=${keys.secretAccessKey}\n`,
  );
  mkdirSync(join(folder, 'data/backups'), { recursive: true });
  const onSwitch = (line) => lab.onClient(...line.split(' '));
  await onSwitch(`ip address add ${ip}/24 dev ha`);
  const env = Object.entries(minioEnvironment(keys, folder)).map((pair) => pair.join('='));
  const start = () =>
    lab.spawnOnClient(
      'env',
      '-i',
      ...env,
      minioProgram,
      'server',
      '--quiet',
      '--address',
      `${ip}:9000`,
      join(folder, 'data'),
    );
  let server = start();
  return {
    location: `s3://backups/site --endpoint http://${ip}:9000 --credentials-file ${credentials}`,
    // The queue of a bridge has only what the switch itself sends.
    throttle: (rate) =>
      onSwitch(`tc qdisc add dev ha root tbf rate ${rate} burst 32k latency 50ms`),
    unthrottle: () => onSwitch('tc qdisc del dev ha root'),
    /** Since it was throttled. */
    sentBytes: async () => JSON.parse(await onSwitch('tc -s -j qdisc show dev ha'))[0].bytes,
    async stop() {
      server.kill('SIGKILL');
      await once(server, 'close');
    },
    start() {
      server = start();
    },
  };
}
