// The styles of a report. They use the design tokens of the web UI, which the page of its own has to bring along.

export const reportStyles = `
.report { display: grid; grid-template-columns: minmax(0, 1fr); gap: 16px; overflow-wrap: break-word }
.report section { padding: 16px; border: 1px solid var(--border); border-radius: 10px; background: var(--surface) }
.report h2 { margin: 0; font-size: 16px; break-after: avoid }
.report p { margin: 6px 0 0 }
.report b, .report small { color: var(--tone); font-weight: 600 }
.report .verdict { border-color: var(--tone-fill); background: var(--tone-soft) }
.report .verdict h2 { color: var(--tone); font-size: 22px }
.report .found { margin-top: 12px; padding-left: 12px; border-left: 3px solid var(--tone-fill) }
.report details { margin-top: 6px; color: var(--text-muted) }
.report summary { cursor: pointer }
.report .plots { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(300px, 100%), 1fr)); gap: 0 32px }
.report figure { margin: 12px 0 0; max-width: 640px }
.report figcaption { font-weight: 600; font-size: 13px }
.report svg { display: block; overflow: visible; font-size: 12px }
.report text { fill: var(--text-muted) }
.report .tone-danger text { fill: var(--tone); font-weight: 600 }
.report rect, .report circle { fill: var(--tone-fill) }
.report line { stroke: var(--border) }
.report .curve { stroke: var(--info-fill); stroke-width: 1.5 }
.report .rows { margin-top: 8px; overflow: auto }
.report .many { max-height: 480px }
.report .scrolls { color: var(--text-muted); font-size: 13px }
.report table { width: 100%; border-collapse: collapse; font-size: 13px }
.report th, .report td { padding: 6px 16px 6px 0; text-align: left; vertical-align: top; white-space: nowrap }
.report th { position: sticky; top: 0; background: var(--surface); color: var(--text-muted); font-weight: 600 }
.report tbody tr { border-top: 1px solid var(--border) }
.report .long { min-width: 12em; white-space: normal; overflow-wrap: anywhere }
.report figure, .report tr, .report .found { break-inside: avoid }
@media screen and (max-width: 600px) {
  .report .wide thead, .report .wide .blank { display: none }
  .report .wide tr { display: flex; flex-wrap: wrap; gap: 0 12px; padding: 6px 0 }
  .report .wide td { min-width: 0; padding: 0 }
  .report .wide td::before { content: attr(data-head) " "; color: var(--text-muted) }
  .report [aria-label="Steps"] td::before { content: none }
  .report [data-head="Note"] { width: 100%; color: var(--text-muted) }
}
@media print {
  .report .scrolls { display: none }
  .report { display: block }
  .report section { padding: 8px 0; border: 0 }
  .report .rows { max-height: none; overflow: visible }
  .report th, .report td { position: static; padding: 3px 8px 3px 0; font-size: 11px }
}
`;

export const pageStyles = `
:root { --surface: #fff; --border: #dfe3e9; --text-muted: #566072; --info-fill: #3b76f0 }
.tone-neutral { --tone: #4b5565; --tone-soft: #eceff3; --tone-fill: #8a94a3 }
.tone-info { --tone: #1d54cf; --tone-soft: #e8effe; --tone-fill: #3b76f0 }
.tone-good { --tone: #116b3a; --tone-soft: #e2f5e9; --tone-fill: #1f9d58 }
.tone-warning { --tone: #834d00; --tone-soft: #fdf1d8; --tone-fill: #d98a0b }
.tone-danger { --tone: #b42020; --tone-soft: #fde9e8; --tone-fill: #df3f3f }
body { max-width: 1080px; margin: auto; padding: 12px; color: #171c26; font: 14px/1.5 system-ui, sans-serif }
h1 { font-size: 24px }
@media screen { body { background: #f5f6f8 } }
`;
