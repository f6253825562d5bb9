// The certificates of all nodes: what each is for, when it expires, and how to replace it.
import { useState } from 'react'
import { authorityLink, certificates, deleteUploadedCertificates } from '../api.ts'
import { when } from '../format.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Certificate } from '../types.ts'
import { Act, Code, Confirm, Copy, Dialog, Head, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { UploadDialog } from './upload.tsx'

const idOf = (c: Certificate) => [c.node, c.use, c.file].join(' ')

/** When a certificate expires, as a word where something has to be done. */
function Expiry({ of: c }: { of: Certificate }) {
  const left = c.state === 'expired' ? t('certificates.expired') : t('certificates.left', { n: c.days_left })
  return (
    <>
      {when(c.expires)}{' '}
      {c.state === 'ok' ? <small>{left}</small> : <span className={c.state === 'soon' ? 'badge warn' : 'badge bad'}>{left}</span>}
    </>
  )
}

/** The commands that make a new certificate for a node, and put it in the place of the old one. */
export const commands = (c: Certificate): string => {
  const folder = c.file.replace(/\/[^/]*$/, '')
  return [
    `belfry security node --config node.yaml --id ${c.node} --host ${c.names.join(',')} --out new-${c.node}`,
    `scp new-${c.node}/node-key.pem new-${c.node}/node.pem ${c.names[0] ?? 'HOST'}:${folder}/`,
  ].join('\n')
}

function Replace({ of: c, onClose }: { of: Certificate; onClose: () => void }) {
  return (
    <Dialog title={t('certificates.replace', { node: c.node })} onClose={onClose}>
      <div className="fields">
        <dl className="list">
          <dt>{t('certificates.file')}</dt>
          <dd className="mono">{c.file}</dd>
          <dt>{t('certificates.issuer')}</dt>
          <dd>{c.issuer}</dd>
        </dl>
        <Code text={t(c.uploaded || c.use === 'clients' ? 'certificates.how.uploaded' : `certificates.how.${c.use}`, { file: c.file })} />
        {c.use === 'cluster' && (
          <>
            <pre tabIndex={0} aria-label={t('command')}>
              {commands(c)}
            </pre>
            <p>
              <Copy text={commands(c)} />
            </p>
          </>
        )}
      </div>
    </Dialog>
  )
}

/** Uploads certificates, and deletes them again. */
function Uploads({ uploaded }: { uploaded: boolean }) {
  const [open, setOpen] = useState<'upload' | 'delete'>()
  const close = () => setOpen(undefined)
  const may = 'dms:instance:modifyCertificates'
  return (
    <div className="row">
      {uploaded && (
        <Act may={may} onClick={() => setOpen('delete')}>
          {t('upload.delete.ask')}
        </Act>
      )}
      <Act may={may} kind="go" onClick={() => setOpen('upload')}>
        {t('upload.ask')}
      </Act>
      {open === 'upload' && <UploadDialog onClose={close} />}
      {open === 'delete' && (
        <Confirm
          title={t('upload.delete')}
          name="reset"
          what="confirm.word"
          act={t('delete')}
          may={may}
          change={deleteUploadedCertificates}
          onClose={close}
        >
          <p>{t('upload.delete.means')}</p>
        </Confirm>
      )}
    </div>
  )
}

export function Certificates() {
  useTitle(t('nav.certificates'))
  const { params, set } = useAddress()
  const [more, setMore] = useState<{ missing: string[]; authority: boolean; uploaded: boolean; rows: Certificate[] }>()
  const open = more?.rows.find((c) => idOf(c) === params.get('replace'))
  return (
    <>
      <Head title={t('nav.certificates')} side={more?.authority && <Uploads uploaded={more.uploaded} />} />
      {more?.authority && (
        <section aria-labelledby="authority">
          <h2 id="authority">{t('certificates.authority')}</h2>
          <p>{t('certificates.authority.means')}</p>
          <p className="row">
            <a className="button" href={authorityLink('pem')} download>
              ca.pem
            </a>
            <a className="button" href={authorityLink('jks')} download>
              truststore.jks
            </a>
            <small>{t('certificates.jks')}</small>
          </p>
        </section>
      )}
      <section aria-label={t('nav.certificates')}>
        <Table<Certificate>
          name="certificates"
          label={t('nav.certificates')}
          search={t('certificates.search')}
          load={async (view, signal) => {
            const page = await certificates(view, signal)
            setMore(page)
            return page
          }}
          every={5000}
          id={idOf}
          empty={t('certificates.none')}
          columns={[
            { title: t('col.node'), sort: 'node', cell: (c) => c.node || '–' },
            {
              title: t('certificates.use'),
              sort: 'use',
              cell: (c) => (
                <>
                  {t(`certificates.for.${c.use}`)} {c.uploaded && <small>{t('upload.done')}</small>}
                </>
              ),
            },
            { title: t('certificates.names'), wide: true, cell: (c) => c.names.join(', ') || c.subject },
            { title: t('certificates.listeners'), wide: true, cell: (c) => c.listeners.join(', ') },
            { title: t('certificates.expires'), sort: 'expires', cell: (c) => <Expiry of={c} /> },
            {
              title: t('certificates.todo'),
              n: true,
              cell: (c) => (
                <button type="button" className="quiet" onClick={() => set({ replace: idOf(c) })}>
                  {t('certificates.ask')}
                </button>
              ),
            },
          ]}
        />
      </section>
      {open && <Replace of={open} onClose={() => set({ replace: undefined })} />}
    </>
  )
}
