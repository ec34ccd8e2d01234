// What follows when a backup finds damage in the data that it would have reused.

import { expect, it } from 'vitest';
import { ListedCluster } from './listed-cluster.ts';

it.each(['avoided', 'too late'] as const)(
  'a backup succeeds despite damage (%s), reports it, and has the earlier ones verified',
  async (finding) => {
    const web = await new ListedCluster().start();
    const texts: string[] = [];
    web.cluster.world.observe({
      emitted: (_, { type, text }) => void (type === 'backup.damaged' && texts.push(text)),
    });
    web.corrupt = [web.backups[0]!.id];
    web.findings = [finding];
    await web.backUp();
    await web.cluster.run(1000);
    expect(web.backups.map(({ damaged }) => damaged)).toEqual([true, false]);
    expect(texts[0]).toMatch(/^An earlier backup .* VM web .* A pack is corrupt$/);
  },
);
