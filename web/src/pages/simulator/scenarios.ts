// The scenarios that come with Holdfast, bundled at build time.

const files = import.meta.glob<string>(
  ['../../../../scenarios/*/*.yaml', '!../../../../scenarios/compare/*'],
  {
    query: '?raw',
    import: 'default',
    eager: true,
  },
);

export const scenarios = Object.entries(files).map(([file, text]) => {
  const id = file.replace(/^.*\/|\.yaml$/g, '');
  const name = /^name: ["']?(.*?)["']?$/m.exec(text)?.[1] ?? id;
  return { id, name, text };
});
