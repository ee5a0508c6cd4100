# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, over HTTP.
# Keep the option `-Depth`. Without it, `ConvertTo-Json` writes the name of a .NET type in place
# of a record's headers.
$ErrorActionPreference = 'Stop'
$server = $env:ESK_SERVER ?? 'http://127.0.0.1:9000'

function Invoke-Esker($Path, $Body) {
    $request = @{ Uri = "$server$Path"; Headers = @{ Authorization = "Bearer $($env:ESK_KEY ?? 'none')" } }
    if ($Body) {
        $request += @{ Method = 'Post'; ContentType = 'application/json; charset=utf-8'
                       Body = ConvertTo-Json $Body -Depth 10 }
    }
    Invoke-RestMethod @request
}

if ('orders' -cnotin (Invoke-Esker /topics).topics.name) { $null = Invoke-Esker /topics @{ name = 'orders' } }
$null = Invoke-Esker /topics/orders/produce @{
    records = @(@{ key = 'user-1'; value = 'checkout' }, @{ key = 'user-2'; value = 'café' })
}

$page = Invoke-Esker '/groups/billing/consume?topic=orders&partition=0&wait_ms=10000'
$page.records | ForEach-Object { "$($_.offset) $($_.key) $($_.value)" }
$null = Invoke-Esker /groups/billing/commit @{ topic = 'orders'; partition = 0; offset = $page.next_offset }
