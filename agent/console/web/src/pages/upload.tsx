// Gives the nodes a key store or trust store of the user's own.
import type { FormEvent } from 'react'
import { uploadCertificates } from '../api.ts'
import { toBase64 } from '../bytes.ts'
import { t } from '../text/index.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'

const stores = ['keystore', 'truststore'] as const

/** Joins the chosen files, such as a PEM certificate and its key. A field without a choice has one file without a name. */
async function contentOf(form: FormData, field: string): Promise<string> {
  const files = (form.getAll(field) as File[]).filter((f) => f.name)
  const joined = new Blob(files.flatMap((f, i) => (i ? ['\n', f] : [f])))
  return toBase64(new Uint8Array(await joined.arrayBuffer()))
}

export function UploadDialog({ onClose }: { onClose: () => void }) {
  const upload = useChange(
    async (form: FormData) =>
      uploadCertificates({
        ...(Object.fromEntries(form) as Record<string, string>),
        keystore: await contentOf(form, 'keystore'),
        truststore: await contentOf(form, 'truststore'),
      }),
    onClose,
  )
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    upload.mutate(new FormData(e.currentTarget))
  }
  const password = (name: 'keystore_password' | 'key_password' | 'truststore_password') => (
    <label className="ask">
      {t(`upload.${name}`)}
      <input name={name} type="password" autoComplete="new-password" />
    </label>
  )
  return (
    <Dialog title={t('upload.title')} onClose={onClose}>
      <form onSubmit={submit}>
        <p>{t('upload.means')}</p>
        {stores.map((store) => (
          <div key={store} className="fields">
            <label className="ask">
              {t(`upload.${store}`)}
              <input name={store} type="file" multiple />
            </label>
            {password(`${store}_password`)}
            {store === 'keystore' && password('key_password')}
          </div>
        ))}
        <p className="warn">{t('upload.warning')}</p>
        <Trouble error={upload.error} />
        <div className="row">
          <Act may="dms:instance:modifyCertificates" kind="go" submit busy={upload.isPending}>
            {t('upload.go')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
