// SPDX-License-Identifier: Apache-2.0
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitepress'
import { checkAnchors, githubSlug, rewriteLinks } from './links.js'

const docs = fileURLToPath(new URL('../../../docs', import.meta.url))
const vue = fileURLToPath(new URL('../node_modules/vue', import.meta.url))
const repository = 'https://github.com/heraldlb/herald'
const sections = readSections()

export default defineConfig({
  title: 'Herald',
  description: 'A load balancer for bare-metal Kubernetes clusters, compatible with MetalLB',
  // GitHub Pages serves a project under /NAME/.
  base: process.env.SITE_BASE || '/',
  srcDir: docs,
  outDir: '../../bin/site',
  cacheDir: '../../bin/site-cache',
  rewrites: (page) => page.replace(/README\.md$/, 'index.md'),
  cleanUrls: true,
  metaChunk: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  themeConfig: {
    nav: [
      { text: 'Quick start', link: '/quickstart' },
      { text: 'Install', link: '/install' },
      { text: 'Troubleshooting', link: '/troubleshooting' },
      { text: 'Reference', link: '/reference/api', activeMatch: '^/reference/' },
    ],
    sidebar: sections,
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        // These functions reach the browser as text, so they can use nothing else from this file.
        miniSearch: {
          searchOptions: {
            prefix: (term) => term.length > 2,
            fuzzy: (term) => (term.length > 5 ? 0.2 : false),
            boost: { title: 4, titles: 2, text: 1 },
            // Rank guides above the reference and contributor pages. The id is the URL of a section.
            boostDocument: (id, term, section) => {
              if (id.includes('/development/')) return 0.25
              const topOfPage = section.titles.length === 0
              return (id.includes('/reference/') ? 0.8 : 1) * (topOfPage ? 1.6 : 1)
            },
          },
        },
      },
    },
    socialLinks: [{ icon: 'github', link: repository }],
    editLink: { pattern: repository + '/edit/main/docs/:path' },
  },
  markdown: {
    anchor: { slugify: githubSlug },
    // GitHub shows {...} as text.
    attrs: { disable: true },
    config(md) {
      rewriteLinks(md, docs, repository)
      renderDiagrams(md)
    },
  },
  buildEnd: ({ outDir, site }) => checkAnchors(outDir, site.base),
  vite: {
    // The pages are outside this directory, so they cannot resolve its packages.
    resolve: { alias: [{ find: /^vue(?=$|\/server-renderer$)/, replacement: vue }] },
    // The search index is one large file, which is loaded on demand.
    build: { chunkSizeWarningLimit: 2000 },
  },
})

// readSections returns the sidebar, which is the list of pages in docs/README.md.
function readSections() {
  const texts = readFileSync(join(docs, 'README.md'), 'utf8').split(/^## /m).slice(1)
  const all = texts.map((section) => ({
    text: section.split('\n', 1)[0],
    items: [...section.matchAll(/^\* \[(.+?)\]\((.+?)\.md\)/gm)].map(([, text, link]) => ({
      text,
      link: '/' + link.replace(/README$/, ''),
    })),
  }))
  return all.filter((section) => section.items.length > 0)
}

// renderDiagrams hands fenced mermaid blocks to theme/Diagram.vue.
function renderDiagrams(md) {
  const fence = md.renderer.rules.fence
  md.renderer.rules.fence = (tokens, i, ...rest) => {
    if (tokens[i].info.trim() !== 'mermaid') return fence(tokens, i, ...rest)
    return `<Diagram source="${encodeURIComponent(tokens[i].content)}" />\n`
  }
}
