const CIRCLE = 'M3 12a9 9 0 1 0 18 0 9 9 0 1 0-18 0';

const PATHS = {
  overview: 'M4 4h6v9H4zM14 4h6v4h-6zM4 17h6v3H4zM14 12h6v8h-6z',
  shards: 'M3 5h18v14H3zM9 5v14M15 5v14',
  keys: 'M3 16a4.5 4.5 0 1 0 9 0 4.5 4.5 0 1 0-9 0M11 13l9-9M17 7l3 3',
  indexes: 'M4 6h16M4 12h5M4 18h5M12 14.5a3.5 3.5 0 1 0 7 0 3.5 3.5 0 1 0-7 0M18 17l3 3',
  jobs: `${CIRCLE}M12 7v5l3 2`,
  commands: 'm5 7 5 5-5 5M13 17h6',
  slowlog: 'M7 3h10v4L7 17v4h10v-4L7 7z',
  clients: 'M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4',
  usage: 'M4 4v16M4 7h16M4 12h10M4 17h5',
  metrics: 'M3 13h4l3-8 4 14 3-6h4',
  code: 'm8 7-5 5 5 5M16 7l5 5-5 5',
  theme: `${CIRCLE}M12 3v18M12 9l5-4M12 14l8-6M12 19l9-7`,
  alert: `${CIRCLE}M12 7.5v5M12 16v.5`,
  signOut: 'M10 4H5v16h5M10 12h10M16 8l4 4-4 4',
  search: 'M4 10a6 6 0 1 0 12 0 6 6 0 1 0-12 0M15 15l5 5',
};

export type IconName = keyof typeof PATHS;

export const Icon = ({ name }: { name: IconName }) => (
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    <path d={PATHS[name]} />
  </svg>
);
