/** Uses the Temporal UI in a browser, as docs/operate/troubleshooting.md describes it. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { FrameLocator, Page } from 'playwright-core';
import { openBrowser } from '../../../docs/pictures/browser.ts';
import { untilValue, deadlineMs } from '../../waiting.ts';

const TIMEOUT_MS = 60_000;

export class TemporalUiPage {
  readonly page: Page;

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(TIMEOUT_MS);
  }

  static async open(t: TestContext, program?: string): Promise<TemporalUiPage> {
    const browser = await openBrowser(program);
    t.after(() => browser.close());
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light' });
    return new TemporalUiPage(page);
  }

  /** Opens a list of workflows and then the one with this id. Returns the text of each row of the list. */
  async openFromList(listUrl: string, workflowId: string): Promise<string[]> {
    const link = this.page.getByRole('link', { name: workflowId, exact: true }).first();
    const isListed = async (): Promise<boolean> => {
      await this.page.goto(listUrl);
      return link.waitFor({ timeout: deadlineMs(10) }).then(
        () => true,
        () => false,
      );
    };
    await untilValue(isListed, Boolean, (3 * TIMEOUT_MS) / 1_000);
    const rows = await this.page.getByTestId('workflows-summary-configurable-table-row').allInnerTexts();
    await link.click();
    await this.openTab('User Metadata');
    return rows;
  }

  async openTab(name: string): Promise<void> {
    await this.page.getByRole('tab', { name }).click();
  }

  /** The last Markdown panel of the User Metadata tab. */
  get currentDetails(): FrameLocator {
    return this.page.locator('iframe').last().contentFrame();
  }

  /** Refreshes Current Details until its text matches, and returns the text. */
  readCurrentDetails(wanted: RegExp): Promise<string> {
    const refresh = async (): Promise<string> => {
      await this.page.keyboard.press('r');
      await this.page.waitForTimeout(1_000);
      return this.currentDetails.locator('body').innerText();
    };
    return untilValue(refresh, (text) => wanted.test(text));
  }

  /** True if the paragraph of Current Details with this text ends within the browser's window. */
  async isVisibleInDetails(text: RegExp): Promise<boolean> {
    const box = await this.currentDetails.getByText(text).first().boundingBox();
    return box !== null && box.y + box.height <= (this.page.viewportSize()?.height ?? 0);
  }

  /** Follows a link to another workflow, which opens in a new browser tab. */
  async followLinkInDetails(name: string): Promise<TemporalUiPage> {
    const [popup] = await Promise.all([
      this.page.context().waitForEvent('page'),
      this.currentDetails.getByRole('link', { name }).click(),
    ]);
    const other = new TemporalUiPage(popup);
    await other.openTab('User Metadata');
    return other;
  }

  /** @param data JSON text (default: no data) */
  async sendSignal(name: string, data?: string): Promise<void> {
    const { page } = this;
    await page.getByRole('button', { name: 'More Actions' }).click();
    await page.getByRole('menuitem', { name: 'Send a Signal' }).click();
    const dialog = page.getByRole('dialog').filter({ hasText: 'Send a Signal' });
    await dialog.locator('button:has(#signal-select)').click();
    const option = dialog.getByRole('option', { name, exact: true });
    await option.click();
    await option.waitFor({ state: 'hidden' });
    if (data !== undefined) await dialog.locator('.cm-content').fill(data);
    // The dialog changes its height when the list closes, which would move the button from under the pointer.
    await page.waitForTimeout(1_000);
    const [response] = await Promise.all([
      page.waitForResponse((one) => one.request().method() === 'POST' && one.url().includes('/signal')),
      dialog.getByRole('button', { name: 'Submit' }).click(),
    ]);
    assert.ok(response.ok(), await response.text());
    await page.reload();
  }
}
